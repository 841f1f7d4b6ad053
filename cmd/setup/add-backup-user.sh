#!/bin/sh
# Adds the user `backup`, who may only back up, to a cluster that was started without a backup. It
# can be run again.
#
#     sh add-backup-user.sh [SECONDS]     how long to try; two minutes by default
set -eu
cd "$(dirname "$0")"
# shellcheck source=/dev/null
. ./env
export FLOTILLA_CERTS_DIR="$PWD/root"
give_up_at=$(($(date +%s) + ${1:-120}))

# An earlier attempt may have added the role or the user. The grants fail if one is missing.
add_user() {
    flotilla admin user list | grep -qE '^backup .*backups' && return
    flotilla admin role add backups || :
    flotilla admin user add backup || :
    flotilla admin role grant backups backup '' && flotilla admin user grant backup backups
}

command -v flotilla >/dev/null || {
    echo "add-backup-user.sh: put flotilla on the PATH, and run this again" >&2
    exit 1
}
until said=$(add_user 2>&1); do
    if [ "$(date +%s)" -ge "$give_up_at" ]; then
        echo "$said" >&2
        echo "add-backup-user.sh: gave up. Start the servers, and run this again." >&2
        exit 1
    fi
    sleep 1
done
echo "The cluster has the user backup."
