# What comes from npm, and the Node client's build.
# shellcheck shell=bash

need_npm() {
    command -v npm >/dev/null || need npm
}

# Also installs tsc and eslint for the linters.
build_node_client() {
    local client=clients/node
    need_npm
    if [[ $client/package-lock.json -nt $client/node_modules/.package-lock.json ]]; then
        npm ci --prefix $client --include=dev --ignore-scripts --no-audit --no-fund >&2 ||
            die "npm could not install what $client needs; see above"
    fi
    # The build copies this file last.
    if [[ ! -f $client/dist/LICENSE ||
        -n $(find $client/src $client/*.json rpc/proto -newer $client/dist/LICENSE) ]]; then
        npm run --silent --prefix $client prepack >&2 || die "$client does not compile; see above"
    fi
}

need_node_etcd3() {
    need_npm
    [[ -d build/etcd-test/node/node_modules/etcd3 ]] ||
        npm install --prefix build/etcd-test/node --ignore-scripts --no-audit etcd3@1.1.2 >&2 ||
        die "npm could not install etcd3; see above"
}
