#!/bin/bash
# Stands in for systemctl where systemd cannot run. It starts a unit's own command line as its user,
# with its environment and directories, and waits until it serves. It has no sandbox.
set -euo pipefail
shopt -s nullglob
state=/run/by-hand
ready_tenths_s_max=600

values() { # unit, key
    local instance=${1#*@}
    sed -n "s/^$2=//p" "/lib/systemd/system/${1%@*}@.service" | sed "s/%i/$instance/g"
}

start() { # unit
    local user directory words waited=0
    user=$(values "$1" User)
    for directory in $(values "$1" StateDirectory | sed 's,^,/var/lib/,') \
        $(values "$1" LogsDirectory | sed 's,^,/var/log/,') "$state/$1"; do
        install -d -m 700 -o "$user" -g "$user" "$directory"
    done
    read -rd '' -a words < <(values "$1" Environment && values "$1" ExecStart |
        sed 's/ [$]FLAGS$//' && printf '\0')
    setpriv --reuid="$user" --regid="$user" --init-groups \
        env -i "FLOTILLA_READY_FILE=$state/$1/ready" "${words[@]}" &>>"/var/log/$1.log" &
    echo $! >"$state/$1/pid"
    until [[ -f $state/$1/ready ]]; do
        if ! kill -0 $! || ((++waited > ready_tenths_s_max)); then
            cat "/var/log/$1.log"
            return 1
        fi
        sleep 0.1
    done
}

stop() { # unit
    local pid
    pid=$(cat "$state/$1/pid")
    kill "$pid"
    timeout 60 tail --pid="$pid" --sleep-interval=0.1 --follow /dev/null
    rm -r "${state:?}/$1"
}

verb=$1
shift
for unit in "$@"; do
    case $verb:$unit in
    *:-*) ;;
    enable:* | start:*) start "$unit" ;;
    stop:*) stop "$unit" ;;
    restart:*) stop "$unit" && start "$unit" ;;
    show:*) cat "$state/$unit/pid" ;;
    *) echo "systemctl.sh cannot $verb; teach it" >&2 && exit 1 ;;
    esac
done
