#!/bin/bash
# Runs life.sh in a clean Debian 12: under systemd where a container can boot, else in a chroot.
# Either way it has namespaces of its own, so no port is taken, and no mount or process is left.
#
#     tests/package/clean_root.sh PACKAGES_DIRECTORY WORK_DIRECTORY [--by-hand]
set -euo pipefail
packages=${1:?the directory of the packages is needed}
base=${2:?a directory to work in is needed}/base
run=$2/run
by_hand=${3:-}
here=$(dirname "$0")
suite=bookworm
boot_s_max=60
life_s_max=900
export LC_ALL=C DEBIAN_FRONTEND=noninteractive PATH=/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin

apt_sources() { # format, more fields...
    apt-get indextargets --format "$1" 'Origin: Debian' 'Identifier: Packages' "${@:2}" | sort -u
}

# shellcheck disable=SC2016 # apt expands them
make_base() {
    local mirror
    mirror=$(apt_sources '$(REPO_URI)' "Codename: $suite" | head -n 1)
    if [[ -z $mirror ]]; then
        echo "apt knows no source of Debian $suite; add one, and run apt-get update" >&2
        return 1
    fi
    rm -rf "$base"
    mkdir -p "$base"
    unshare --mount debootstrap --variant=minbase --include=systemd,dbus,gcc,libc6-dev,pkgconf,man-db \
        $suite "$base" "$mirror"
    apt_sources 'deb $(REPO_URI) $(RELEASE) $(COMPONENT)' >"$base/etc/apt/sources.list"
    apt-config dump Acquire::http::Proxy Acquire::Check-Valid-Until Acquire::Check-Date \
        >"$base/etc/apt/apt.conf.d/99host"
    touch "$base/ready"
}

# The same packages under a higher version.
make_upgrades() { # from, to
    local package version unpacked=$2/unpacked
    for package in "$1"/*.deb; do
        version=$(dpkg-deb --field "$package" Version)
        dpkg-deb --raw-extract "$package" "$unpacked"
        sed -i "s/$version/&+next/g" "$unpacked/DEBIAN/control"
        dpkg-deb -Znone --build "$unpacked" "$2" >/dev/null
        rm -r "$unpacked"
    done
}

# What the packages depend on is only downloaded: life.sh has no network, and installs it.
prepare_run() {
    rm -rf "$base/test" "$run"
    mkdir -p "$base/test/first" "$base/test/next"
    cp "$here"/{life.sh,systemctl.sh} "$base/test"
    find "$packages" -maxdepth 1 -name '*.deb' ! -name '*-dbgsym_*' -exec cp -t "$base/test/first" {} +
    make_upgrades "$base/test/first" "$base/test/next"
    cp -L /etc/resolv.conf "$base/etc/"
    chroot "$base" sh -c 'apt-get -qq update &&
        apt-get -qq install --download-only --no-install-recommends /test/first/*.deb'
    cp -a --reflink=auto "$base" "$run"
}

# The container ends with the command, and with its exit code.
under_systemd() { # seconds, command
    local scope=()
    [[ -d /run/systemd/system ]] || scope=(--keep-unit) # there is nobody to give it one of its own
    timeout --kill-after=30 "$1" unshare --mount systemd-nspawn --quiet --directory="$run" --boot \
        --private-network --register=no "${scope[@]}" --link-journal=no --console=read-only \
        systemd.show_status=no systemd.log_level=crit "systemd.run=$2" </dev/null
}

in_chroot() { # seconds, command
    install "$here/systemctl.sh" "$run/usr/local/sbin/systemctl"
    # shellcheck disable=SC2016 # the inner shell expands them
    timeout --signal=KILL "$1" unshare --mount --net --pid --kill-child --mount-proc="$run/proc" \
        bash -c 'ip link set lo up && chroot "$0" "$1"; exit' "$run" "$2" </dev/null
}

[[ -f $base/ready ]] || make_base
prepare_run
if [[ -z $by_hand ]] && under_systemd $boot_s_max /bin/true; then
    echo "Under systemd, in a container"
    under_systemd $life_s_max /test/life.sh
else
    echo "Without systemd: the units' command lines are started by hand, outside their sandbox"
    in_chroot $life_s_max /test/life.sh
fi
[[ -f $run/test/passed ]] # a container that is shut down early ends with 0, too
rm -rf "$run"
