#!/bin/bash
# Prints the secrets that the manifests and the chart use, for `kubectl apply --server-side -f -`.
#
#     secrets.sh DIRECTORY [NODES [NAMESPACE [CLUSTER_DOMAIN]]]
#
# Creates the CA and the certificates that DIRECTORY lacks. The CA's key goes into no secret.
# DIRECTORY remembers the other arguments. At first they are 3, flotilla and cluster.local.
set -euo pipefail
directory=${1:?give a directory for the CA and the certificates}

fail() {
    echo "secrets.sh: $*" >&2
    exit 2
}

recall() { # file, default
    if [[ -f $directory/$1 ]]; then cat "$directory/$1"; else echo "$2"; fi
}

require_unchanged() { # file, value
    [[ $(recall "$1" "$2") == "$2" ]] ||
        fail "the certificates in $directory are for the $1 $(recall "$1" ""), not $2." \
            "Use another directory for another cluster."
}

names_of() { # service, or pod.service
    echo "$1,$1.$namespace,$1.$namespace.svc,$1.$namespace.svc.$domain"
}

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

nodes=${2:-$(recall nodes 3)}
namespace=${3:-$(recall namespace flotilla)}
domain=${4:-$(recall domain cluster.local)}
label='[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?'
[[ $nodes =~ ^[1-9][0-9]*$ ]] || fail "give the number of nodes, not '$nodes'"
[[ $namespace =~ ^$label$ ]] || fail "give the name of a namespace, not '$namespace'"
[[ $domain =~ ^$label(\.$label)*$ ]] || fail "give a domain such as cluster.local, not '$domain'"
require_unchanged namespace "$namespace"
require_unchanged domain "$domain"
mkdir -p "$directory"
cd "$directory"
echo "$nodes" >nodes
echo "$namespace" >namespace
echo "$domain" >domain
[[ -f ca/ca.crt ]] || flotilla cert create-ca --ca-dir ca >&2
for name in root backup monitor; do
    issue $name create-client $name
done
issue placement create-node placement --hosts \
    "localhost,$(names_of placement),$(names_of console)"
issue router create-node router --hosts "localhost,$(names_of router)"
for ((i = 0; i < nodes; i++)); do
    issue "node-$i" create-node "node:node-$i" \
        --hosts "localhost,$(names_of flotilla),$(names_of "node-$i.node")"
done

# All or nothing: applying half of a secret would delete the keys of running nodes.
secrets=$(
    set -e
    for name in root backup monitor placement router; do
        begin_secret $name
        print_pair tls $name
    done
    begin_secret node
    for name in node-*; do
        print_pair "$name" "$name"
    done
)
echo "$secrets"
