#!/bin/bash
# go.sh ARGUMENTS...: runs go over Debian's sources, with clients/go as example.org/flotilla.
# It downloads nothing. A GOPATH of the caller's is searched first.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)

link=$root/build/gopath/src/example.org/flotilla
mkdir -p "${link%/*}"
[[ -L $link ]] || ln -sT ../../../../clients/go "$link" 2>/dev/null || [[ -L $link ]]
export GO111MODULE=off GOFLAGS='' GOPATH=${GOPATH:+$GOPATH:}$root/build/gopath:/usr/share/gocode
exec go "$@"
