#!/bin/bash
# Prints the secrets that the manifests mount, for `kubectl apply --server-side -f -`.
#
#     secrets.sh DIRECTORY [NODES [NAMESPACE]]
#
# Creates the CA and the certificates that DIRECTORY lacks. The CA's key goes into no secret.
# NODES defaults to the number that was last given for DIRECTORY, or else to 3.
set -euo pipefail
directory=${1:?give a directory for the CA and the certificates}
nodes=3
[[ ! -f $directory/nodes ]] || nodes=$(<"$directory/nodes")
nodes=${2:-$nodes}
namespace=${3:-flotilla}

issue() { # directory, arguments of `flotilla cert`...
    [[ -f $1/tls.crt ]] || flotilla cert "${@:2}" --ca-dir ca --certs-dir "$1" >&2
}

print_entry() { # key, file
    local encoded
    encoded=$(base64 -w 0 "$2")
    echo "  $1: $encoded"
}

begin_secret() { # name
    printf -- '---\napiVersion: v1\nkind: Secret\n'
    printf 'metadata: {name: %s, namespace: "%s"}\ndata:\n' "$1" "$namespace"
    print_entry ca.crt ca/ca.crt
    [[ ! -f ca/ca.crl ]] || print_entry ca.crl ca/ca.crl
}

print_pair() { # stem of the keys, directory
    print_entry "$1.crt" "$2/tls.crt"
    print_entry "$1.key" "$2/tls.key"
}

if [[ ! $nodes =~ ^[1-9][0-9]*$ ]]; then
    echo "secrets.sh: give the number of nodes, not '$nodes'" >&2
    exit 2
fi
mkdir -p "$directory"
cd "$directory"
echo "$nodes" >nodes
[[ -f ca/ca.crt ]] || flotilla cert create-ca --ca-dir ca >&2
issue root create-client root
issue placement create-node placement --hosts "localhost,placement.$namespace.svc"
for ((i = 0; i < nodes; i++)); do
    issue "node-$i" create-node "node:node-$i" \
        --hosts "localhost,flotilla.$namespace.svc,node-$i.node.$namespace.svc"
done

# All or nothing: applying half of a secret would delete the keys of running nodes.
secrets=$(
    set -e
    for name in root placement; do
        begin_secret $name
        print_pair tls $name
    done
    begin_secret node
    for name in node-*; do
        print_pair "$name" "$name"
    done
)
echo "$secrets"
