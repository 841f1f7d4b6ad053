#!/bin/bash
# Turns a Debian root that has the package into the root of the image. ./dev image runs it.
set -euo pipefail
root=${1:?the root directory is needed}
user_id=${2:?the id of the user is needed}

systemd_user="u flotilla $user_id Flotilla /var/lib/flotilla"
chroot "$root" systemd-sysusers --inline "$systemd_user"
install -t "$root/usr/local/bin" "$(dirname "$0")"/flotilla-*
# Docker gives a new volume the owner of the directory that it covers.
install -d -o "$user_id" -g "$user_id" "$root/var/lib/flotilla" "$root/etc/flotilla/certs"
find "$root" -xdev -type f -perm /6000 -exec chmod ug-s {} +
# These describe the machine that builds the image.
truncate --size 0 "$root"/etc/{hostname,resolv.conf,apt/sources.list,apt/apt.conf.d/99mmdebstrap}
