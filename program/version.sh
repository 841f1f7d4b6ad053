#!/bin/sh
# Prints the version of a source tree. The number is that of meson.build, and no tag is needed.
#
#     program/version.sh ROOT
#
#   1.2.3                    at the commit that sets this number
#   1.2.3+5.g0123456789ab    five commits later
#   1.2.3+0.g0123456789ab    later, without the history to count in: an archive or a shallow clone
#   1.2.3+unknown            a copy of the files, which does not say what its commit is
#   ....dirty                tracked files differ from the commit
#
# Each is a Debian version, too, and those of a clone sort in the order of history. Without history,
# only its subject "Release 1.2.3" shows the commit of a release: `git archive` leaves the commit
# and its subject in .version. ./dev package writes "vVERSION" there.
set -eu
cd "${1:?the root of the source tree is needed}"
number=$(sed -n "s/^  version: '\(.*\)',\$/\1/p" meson.build)

of_commit() { # commit, its subject, the commits since the number was set or nothing
    if [ "$2" = "Release $number" ] || [ "$3" = 0 ]; then
        echo "$number"
    else
        printf '%s+%s.g%.12s\n' "$number" "${3:-0}" "$1"
    fi
}

# Not the history of some repository in which an archive was unpacked.
if [ -e .git ] && commit=$(git rev-parse --verify HEAD 2>/dev/null); then
    since=
    if [ "$(git rev-parse --is-shallow-repository)" = false ]; then
        setter=$(git log -1 --no-show-signature --format=%H -G"^  version: '" -- meson.build)
        since=$(git rev-list --count "$setter..HEAD")
    fi
    version=$(of_commit "$commit" "$(git log -1 --no-show-signature --format=%s)" "$since")
    [ -z "$(git --no-optional-locks status --porcelain --untracked-files=no)" ] || version=$version.dirty
    echo "$version"
elif grep -qs '^v[0-9]' .version; then
    sed 's/^v//' .version
elif grep -qs '^[0-9a-f]\{40\}' .version; then
    read -r commit subject <.version
    of_commit "$commit" "$subject" ""
else
    echo "$number+unknown"
fi
