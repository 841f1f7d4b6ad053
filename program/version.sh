#!/bin/sh
# Prints the version of a source tree. The same commit and tags give the same text on any machine.
#
#     program/version.sh ROOT
#
#   1.2.3                    at the tag v1.2.3
#   1.2.3+5.g0123456789ab    five commits behind it
#   0.1.0~818.g0123456789ab  before the first tag: on the way to the version in meson.build
#   ....dirty                tracked files differ from the commit
#
# Each is a Debian version, too, and they sort in the order of history. An archive has no history:
# `git archive` leaves the description of its commit in .version. Failing that, meson.build counts.
set -eu
cd "${1:?the root of the source tree is needed}"
planned=$(sed -n "s/^  version: '\(.*\)',\$/\1/p" meson.build)

from_description() {
    echo "$1" | sed 's/^v//; s/-\([0-9]*\)-\(g[0-9a-f]*\)$/+\1.\2/'
}

# Not the history of some repository in which an archive was unpacked.
if [ -e .git ] && commit=$(git rev-parse --short=12 HEAD 2>/dev/null); then
    if description=$(git describe --tags --match 'v[0-9]*' --abbrev=12 2>/dev/null); then
        version=$(from_description "$description")
    else
        version="$planned~$(git rev-list --count HEAD).g$commit"
    fi
    [ -z "$(git --no-optional-locks status --porcelain --untracked-files=no)" ] || version=$version.dirty
    echo "$version"
elif grep -qs '^v[0-9]' .version; then
    from_description "$(cat .version)"
else
    echo "$planned"
fi
