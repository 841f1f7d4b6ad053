#!/bin/sh
# Installs this folder's certificates, options and units on this host, and starts its servers. Run
# it as root. It keeps the certificates and options that are installed, so it can be run again.
#
#     sh start.sh --update     only renews the units of the installed servers, and starts nothing
set -eu
cd "$(dirname "$0")"
umask 022
PATH=$PATH:/usr/local/bin
units=/etc/systemd/system
unmerged=

fail() {
    echo "start.sh: $*" >&2
    exit 1
}

# The package has brought its units. For the archive, they get the program's path.
find_program() {
    program=
    [ ! -e /lib/systemd/system/flotilla-node@.service ] || return 0
    advice="install the Debian package, or unpack the archive in /opt and link its bin/flotilla into /usr/local/bin"
    program=$(command -v flotilla) || fail "flotilla is not installed: $advice"
    for path in "$program" "$(readlink -f "$program")"; do
        case $path in
        /home/* | /root/* | /tmp/* | /var/tmp/* | [!/]* | *[!A-Za-z0-9/._+~-]*)
            fail "the units cannot run $path: $advice"
            ;;
        esac
    done
}

# The first line of a certificate's text contains its random serial number.
refuse_other_cluster() {
    for trusted in /etc/flotilla/certs/*-main/ca.crt; do
        [ ! -e "$trusted" ] || grep -qF "$(sed -n 2p certs/node-main/ca.crt)" "$trusted" ||
            fail "$trusted is of another cluster. If that one is no longer needed, stop its units, and move *-main* out of /etc/flotilla, /etc/flotilla/certs and /var/lib/flotilla"
    done
}

# Each file appears whole, and with its owner.
install_new() { # file, owner, mode
    target=/etc/flotilla/$1
    if [ -e "$target" ]; then
        cmp -s "$1" "$target" || echo "Keeping $target, which differs from this folder's."
        return
    fi
    install -o "$2" -g "$2" -m "$3" "$1" "$target.partial"
    mv "$target.partial" "$target"
}

# Edits on this host are kept. An empty text removes the file.
renew() { # file in $units, text, the text that a release up to 0.6.0 would have installed
    sh renew.sh update "$units/$1" "/etc/flotilla/.originals/$1" "$2" "$3" || {
        [ $? -eq 3 ] || fail "cannot update $units/$1"
        unmerged=yes
    }
}

with_program() { # unit's file
    sed "s,^ExecStart=/usr/bin/flotilla,ExecStart=${started:-/usr/bin/flotilla}," "$1"
}

# A unit in /etc hides the package's. It may be left from the archive, and keeps its program.
install_unit() { # kind
    unit=flotilla-$1@.service started=$program former=
    [ ! -f "$units/flotilla-$1@main.service" ] ||
        echo "Keeping $units/flotilla-$1@main.service, which hides $unit and all its updates. Move your changes into a drop-in, and delete it."
    if [ -z "$program" ]; then
        [ -f "$units/$unit" ] || return 0
        started=$(sed -n 's,^ExecStart=\(/[A-Za-z0-9/._+~-]*\) .*,\1,p' "$units/$unit" | tail -n 1)
        echo "$units/$unit hides the package's unit. Delete it unless you need it."
    fi
    text=$(with_program "$unit")
    [ ! -e ".originals/$unit.old" ] || former=$(with_program ".originals/$unit.old")
    renew "$unit" "$text" "$former"
}

install_server() { # kind
    account=$(sed -n 's/^User=//p' "flotilla-$1@.service")
    install -d -o "$account" -g "$account" -m 700 "/etc/flotilla/certs/$1-main"
    for file in "certs/$1-main"/*; do install_new "$file" "$account" 600; done
    [ ! -e "$1-main.env" ] || install_new "$1-main.env" root 600
    install_new "$1-main.yaml" root 644
    install_unit "$1"
}

# Without its volume, the directory would be made in the bare mount point, and the unit tied to that.
require_volume() { # kind, directory
    absent=$({
        findmnt --fstab --list -n -o TARGET || true
        grep -sh '^Where=' "$units"/*.mount | cut -d = -f 2-
        grep -sh '^ExecStartPre=.*--mountpoint' "$units/flotilla-$1@main.service.d"/*.conf |
            sed 's/.* "\(.*\)"$/\1/'
    } | grep ^/ | while read -r volume; do
        volume=$(readlink -m "$volume")
        case $(readlink -m "$2")/ in "$volume"/*) mountpoint -q "$volume" || echo "$volume" ;; esac
    done | head -n 1)
    [ -z "$absent" ] ||
        fail "mount $absent, which holds $2, and run this again. If it is gone for good, take it out of /etc/fstab or delete its mount unit, and delete directory.conf in $units/flotilla-$1@main.service.d"
}

# ReadWritePaths= below a mount point would keep the volume in the unit after it is unmounted, so it
# names the mount point. With RequiresMountsFor=, one failed mount would end the unit for good,
# whereas a failed ExecStartPre= is repeated. That asks for the mounts of process 1, because in the
# unit every writable path is a mount point, even for a command with +.
describe_directory() { # directory
    volume=$(findmnt --list -n -o TARGET --target "$1" | tail -n 1)
    case $volume in
    '' | / | /var) printf '[Service]\nReadWritePaths=%s\n' "$1" ;;
    *)
        cat <<END
[Unit]
After=$(systemd-escape --path --suffix=mount "$volume")
[Service]
ExecStartPre=+sh -c 'findmnt --task 1 --mountpoint "\$\$0" || ! echo "\$\$0 is not mounted"' "$volume"
ReadWritePaths="$volume"
END
        ;;
    esac
}

# A target in S3 needs no drop-in. For one that this cannot read, the drop-in stays as it is.
let_unit_write() { # kind
    drop_in=flotilla-$1@main.service.d/directory.conf text=
    directory=$(sed -n 's,^to: /,/,p; s,^from: /,/,p' "/etc/flotilla/$1-main.yaml")
    if [ -n "$directory" ]; then
        require_volume "$1" "$directory"
        [ -d "$directory" ] || fail "$directory is missing: mount or create it, and run this again"
        text=$(describe_directory "$directory")
    elif ! grep -qE '^(to|from): s3://' "/etc/flotilla/$1-main.yaml"; then
        echo "Not writing $units/$drop_in, because /etc/flotilla/$1-main.yaml names no directory without quotes. If it has one, take them away, and run this again."
        return 0
    fi
    renew "$drop_in" "$text" "$(released_drop_in "$units/$drop_in")"
}

# What releases up to 0.6.0 wrote.
released_drop_in() { # the installed one, which names the directory
    [ ! -e "$1" ] ||
        sed -n '/^RequiresMountsFor=/{s,.*=\(.*\),[Unit]\n&\n[Service]\nReadWritePaths=\1,p;q}' "$1"
}

open_backup_directory() {
    directory=$(sed -n 's,^to: /,/,p' /etc/flotilla/backup-main.yaml)
    [ -n "$directory" ] || return 0
    require_volume backup "$directory"
    mkdir -p "$directory"
    if [ "$(stat -L -c %U "$directory")" != flotilla-backup ]; then
        [ -z "$(find "$directory/" -mindepth 1 -maxdepth 1 ! -name lost+found)" ] ||
            fail "$directory holds something else: name a new directory in /etc/flotilla/backup-main.yaml, and run this again"
        chown flotilla-backup: "$directory" ||
            fail "give $directory to the account flotilla-backup, and run this again"
    fi
}

# The directory is the primary's, and only its owner can read the backup.
open_followed_directory() {
    directory=$(sed -n 's,^from: /,/,p' /etc/flotilla/standby-main.yaml)
    [ -n "$directory" ] || return 0
    require_volume standby "$directory"
    if [ ! -d "$directory" ] || [ "$(stat -L -c %u "$directory")" -eq 0 ]; then
        fail "mount the primary's backup at $directory, and run this again"
    fi
    [ "$(stat -L -c %U "$directory")" = flotilla-backup ] ||
        fail "give the account flotilla-backup the user id $(stat -L -c %u "$directory"), which owns $directory, and run this again"
}

put_aside() { # kind
    [ -e "/etc/flotilla/$1-main.yaml" ] || return 0
    systemctl disable --now "flotilla-$1@main"
    for file in "$1-main.yaml" "certs/$1-main/s3-credentials"; do
        [ ! -e "/etc/flotilla/$file" ] || mv "/etc/flotilla/$file" "/etc/flotilla/$file.old"
    done
}

# The host may have served a primary, or have followed an earlier backup.
become_standby() {
    options=/etc/flotilla/placement-main.yaml
    if [ -e "$options" ] && grep -q '^standby: true' placement-main.yaml; then
        grep -q '^standby: true' "$options" || printf '\nstandby: true\n' >>"$options"
    fi
    [ -e standby-main.yaml ] || return 0
    put_aside backup
    grep -qsxF "$(grep '^from:' standby-main.yaml)" /etc/flotilla/standby-main.yaml ||
        put_aside standby
}

require_merged() {
    [ -z "$unmerged" ] || fail "some edits could not be merged: settle the files named above, and run this again"
}

update_units() {
    [ -e /etc/flotilla/node-main.yaml ] || fail "no server is installed here: leave out --update"
    systemd-sysusers - <flotilla.sysusers
    for kind in placement node backup standby; do
        [ -e "/etc/flotilla/$kind-main.yaml" ] || continue
        if [ ! -e "flotilla-$kind@.service" ]; then
            echo "Keeping the unit flotilla-$kind@main, which this folder lacks."
            continue
        fi
        install_unit "$kind"
        case $kind in backup | standby) let_unit_write "$kind" ;; esac
    done
    systemctl daemon-reload
    require_merged
    echo "The units are up to date, and nothing was restarted. You can delete this host's copy of the folder."
}

case $* in '' | --update) ;; *) fail "the only option is --update" ;; esac
[ "$(id -u)" -eq 0 ] || fail "run this as root, for example with sudo"
command -v systemctl >/dev/null || fail "this host has no systemd; docs/deploy.md tells how to start by hand"
find_program
if [ "$*" = --update ]; then
    update_units
    exit
fi
refuse_other_cluster
systemd-sysusers - <flotilla.sysusers
mkdir -p /etc/flotilla/certs "$units"
become_standby
set --
for kind in placement node backup standby; do
    [ -e "$kind-main.yaml" ] || continue
    install_server "$kind"
    [ "$kind" != backup ] || open_backup_directory
    [ "$kind" != standby ] || open_followed_directory
    case $kind in backup | standby) let_unit_write "$kind" ;; esac
    set -- "$@" "flotilla-$kind@main"
done
systemctl daemon-reload
# A server is ready only when other hosts have started, so nothing waits here.
systemctl enable --now --no-block "$@"
echo "Starting $*. The log: journalctl -u 'flotilla-*'"
require_merged
echo "The keys are now in /etc/flotilla, so you can delete this host's copy of the folder."
