#!/bin/bash
# The life of the packages, from installation to purge. It runs as root inside the clean root, and
# takes the commands that an operator types from the installed README.
set -Eeuo pipefail
export LC_ALL=C DEBIAN_FRONTEND=noninteractive HOME=/root
units=(flotilla-placement@1 flotilla-node@{1,2,3} flotilla-router@1)
packages=(flotilla flotilla-bench libflotilla1 libflotilla-dev)

has_systemd() {
    [[ -d /run/systemd/system ]]
}

failed() { # line
    echo "FAILED in line $1 of tests/package/life.sh: $(sed -n "$1s/^ *//p" /test/life.sh)"
    tail -n 20 /test/apt.log
    ! has_systemd || journalctl --no-pager --lines=30 --unit='flotilla-*'
}
trap 'failed $LINENO' ERR

apt_get() {
    apt-get -y --no-install-recommends "$@" &>/test/apt.log
}

follow_readme() { # heading
    sed -n "/^## $1/,/^\`\`\`\$/p" /usr/share/doc/flotilla/README.Debian |
        sed '1,/^```sh/d; $d' >/test/steps
    [[ -s /test/steps ]]
    bash -e /test/steps
}

as_root_user() {
    FLOTILLA_CERTS_DIR=/root/flotilla/root "$@"
}

servers() { # the user of each
    local process
    for process in /proc/[0-9]*; do
        if grep -qsx flotilla "$process/comm"; then stat -c %U "$process"; fi
    done | sort | xargs
}

pids() {
    local unit
    for unit in "${units[@]}"; do systemctl show --property=MainPID --value "$unit"; done
}

installs_and_starts_nothing() {
    apt_get install /test/first/*.deb
    [[ -z $(servers) ]]
    [[ $(flotilla version | sed -n 1p) == "flotilla $(dpkg-query -W -f '${Version}' flotilla)" ]]
    [[ $(flotilla version | grep -c ', for production$') -eq 2 ]]
    man -w flotilla flotilla-node flotilla-experiment >/dev/null
    bash -c '. /usr/share/bash-completion/completions/flotilla && complete -p flotilla' >/dev/null
}

units_are_valid_and_hardened() {
    local unit
    systemd-analyze verify "${units[@]/%/.service}" flotilla-backup@1.service 2>&1 | tee /test/warnings
    [[ ! -s /test/warnings ]]
    for unit in /lib/systemd/system/flotilla-*@.service; do
        systemd-analyze security --offline=true --threshold=24 "$unit" | tail -n 1
    done
}

serves_after_the_steps_of_the_readme() {
    follow_readme "A cluster on one machine"
    [[ $(as_root_user flotilla get greeting) == hello ]]
    [[ $(servers) == "flotilla-node flotilla-node flotilla-node flotilla-placement flotilla-router" ]]
    runuser -u flotilla-router -- test ! -r /etc/flotilla/certs/node-1/tls.key
    runuser -u flotilla-router -- test ! -r /var/lib/flotilla/node-1
    [[ $(flotilla get greeting 2>&1) != hello ]] # without a certificate
}

example_compiles_and_runs() {
    # shellcheck disable=SC2046 # flags are words
    gcc -Wall -Werror -o /test/transfer /usr/share/doc/libflotilla-dev/examples/transfer.c \
        $(pkg-config --cflags --libs flotilla)
    as_root_user flotilla put alice 100
    as_root_user /test/transfer 127.0.0.1:7000 alice bob 30
    [[ $(as_root_user flotilla get bob) == 30 ]]
}

# Exit code 1 says that a bound was missed. Speed is not judged here.
experiments_run() {
    local name
    cd /root
    for name in $(flotilla-experiment | grep '^ '); do flotilla-experiment "$name" --help >/dev/null; done
    flotilla-experiment split --splits 2 --writers 1 >/test/figures || [[ $? -eq 1 ]]
    grep split_p99_ms /test/figures
}

upgrade_keeps_servers_data_and_configuration() {
    local before
    before=$(pids)
    echo 'labels: rack=edited' >>/etc/flotilla/node-2.yaml
    apt_get install /test/next/*.deb
    [[ $(dpkg-query -W -f '${Version}' flotilla) == *+next ]]
    [[ $(pids) == "$before" ]]
    ! has_systemd || grep 'Restart them one at a time' /test/apt.log
    systemctl restart "${units[@]}"
    [[ $(as_root_user flotilla get greeting) == hello ]]
    [[ $(as_root_user flotilla admin status --json) == *edited* ]]
}

removal_stops_servers_and_keeps_the_rest() {
    has_systemd || systemctl stop "${units[@]}"
    apt_get remove "${packages[@]}"
    [[ -z $(servers) && ! -e /usr/bin/flotilla ]]
    ! has_systemd || [[ -z $(systemctl list-units --failed --no-legend 'flotilla-*') ]]
    grep -q edited /etc/flotilla/node-2.yaml
}

purge_keeps_data_and_says_so() {
    apt_get purge flotilla
    grep '/var/lib/flotilla is kept' /test/apt.log
    [[ -z $(find /etc/flotilla /etc/systemd -name '*.yaml' -o -name 'flotilla-*') ]]
    apt_get install /test/next/flotilla_*.deb
    systemctl start "${units[@]}"
    [[ $(as_root_user flotilla get greeting) == hello ]]
    systemctl stop "${units[@]}"
}

for step in installs_and_starts_nothing units_are_valid_and_hardened \
    serves_after_the_steps_of_the_readme example_compiles_and_runs experiments_run \
    upgrade_keeps_servers_data_and_configuration removal_stops_servers_and_keeps_the_rest \
    purge_keeps_data_and_says_so; do
    echo "---- ${step//_/ }"
    $step
done
touch /test/passed
