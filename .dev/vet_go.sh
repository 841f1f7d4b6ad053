#!/bin/bash
# vet_go.sh FILE...: checks the Go files of one package with gofmt and go vet, over Debian's sources.
set -euo pipefail
cd "$(dirname "$0")/.."

stubs=$(mktemp -d)
trap 'rm -r "$stubs"' EXIT
mkdir "$stubs/src"
protoc -I rpc/proto "--go_out=plugins=grpc:$stubs/src" flotilla/v1/kv.proto
GOPATH=$stubs .dev/go.sh vet "$@"

differences=$(gofmt -d "$@")
echo -n "$differences"
[[ -z $differences ]]
