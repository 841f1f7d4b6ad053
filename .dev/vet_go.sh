#!/bin/bash
# vet_go.sh FILE...: checks the Go files of one package with gofmt and go vet, over Debian's sources.
set -euo pipefail
cd "$(dirname "$0")/.."

stubs=$(mktemp -d)
trap 'rm -r "$stubs"' EXIT
mkdir "$stubs/src"
protoc -I rpc/proto "--go_out=plugins=grpc:$stubs/src" flotilla/v1/kv.proto
# Go ignores the build tags of files that are named, and MongoDB's driver is optional.
vetted=("$@")
.dev/go.sh list go.mongodb.org/mongo-driver/mongo &>/dev/null ||
    mapfile -t vetted < <(grep -L '^//go:build mongodb$' "$@")
GOPATH=$stubs .dev/go.sh vet "${vetted[@]}"

differences=$(gofmt -d "$@")
echo -n "$differences"
[[ -z $differences ]]
