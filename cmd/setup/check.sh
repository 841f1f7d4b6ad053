#!/bin/sh
# Waits until the cluster is complete and healthy, and prints its status. If the cluster has a
# backup, this waits for the first copy. A standby is healthy once it has its primary's data, which
# may take longer than the default. This script changes nothing.
#
#     sh check.sh [SECONDS]     how long to wait; two minutes by default
set -eu
cd "$(dirname "$0")"
# shellcheck source=/dev/null
. ./env
export FLOTILLA_CERTS_DIR="$PWD/root"
deadline=$(($(date +%s) + ${1:-120}))

wait_for() { # what, the host's unit to look at, command...
    echo "Waiting for $1" >&2
    what=$1 unit=$2
    shift 2
    until said=$("$@" 2>&1); do
        if [ "$(date +%s)" -ge "$deadline" ]; then
            echo "$said" >&2
            echo "check.sh: gave up waiting for $what. Read \`journalctl -u $unit\` there, see that ports 7001 and 7101 are open, and run this again." >&2
            exit 1
        fi
        sleep 1
    done
}

has_three_voters() {
    members=$(flotilla admin members list) || return
    echo "$members"
    [ "$(echo "$members" | grep -c ': voter')" -ge 3 ]
}

has_backup_user() {
    users=$(flotilla admin user list) || return
    echo "$users" | grep -q '^backup ' && return
    echo "check.sh: the backup has no user. Add it with: sh '$PWD/add-backup-user.sh'"
    return 1
}

has_backup() {
    flotilla admin status | grep '^Backup: .*restorable'
}

has_first_copy() {
    status=$(flotilla admin status --json) || return
    echo "$status" | grep -qE '"restoring": ?false' || flotilla admin status --check
}

command -v flotilla >/dev/null || {
    echo "check.sh: put flotilla on the PATH, and run this again" >&2
    exit 1
}
wait_for "placement's members" flotilla-placement@main has_three_voters
[ ! -e standby-host ] || wait_for "the follower on $(cat standby-host)" flotilla-standby@main has_first_copy
wait_for "the nodes" flotilla-node@main flotilla admin status --check --node "$FLOTILLA_ROUTER"
[ ! -e backup-host ] || wait_for "the backup's user" flotilla-placement@main has_backup_user
[ ! -e backup-host ] || wait_for "the backup on $(cat backup-host)" flotilla-backup@main has_backup
wait_for "a healthy cluster" flotilla-node@main flotilla admin status --check
echo "$said"
