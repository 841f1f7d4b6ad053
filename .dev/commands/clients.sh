# ./dev clients: build the packages of the Python and TypeScript clients
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev clients [--test | --generate]

Builds a wheel and an npm tarball into build/clients/.

    --test       also installs each outside the checkout, from its file and from the last commit,
                 and runs its example; and generates Go's stubs for the same example
    --generate   only rewrites what is generated from the protos: the Python and Go clients'
                 messages, and the ledger's enums and results (clients/generator/README.md)
TEXT
}

# setuptools writes into the tree that it builds, so it gets a copy.
build_client_packages() {
    need python3-pip python3-setuptools python3-wheel python3-venv python3-h2 python3-protobuf
    build_node_client
    rm -rf build/clients
    mkdir -p build/clients
    cp -r clients/python build/clients/source
    cp LICENSE build/clients/source
    /usr/bin/python3 -m pip wheel --quiet --no-index --no-deps --no-build-isolation \
        --wheel-dir build/clients build/clients/source >&2 || die "pip has failed; see above"
    rm -r build/clients/source
    (cd clients/node && npm pack --loglevel error --ignore-scripts \
        --pack-destination "$root/build/clients" >/dev/null) || die "npm has failed; see above"
    ls build/clients/*
}

command_run() {
    case $* in
    "") build_client_packages ;;
    --generate)
        need protobuf-compiler
        protoc -I rpc/proto --python_out=clients/python --pyi_out=clients/python \
            flotilla/v1/{kv,auth,ledger}.proto
        need protoc-gen-go-1-3
        mkdir -p build/generated-go
        protoc -I rpc/proto --go_out=plugins=grpc:build/generated-go \
            flotilla/v1/{kv,auth,ledger}.proto
        cp build/generated-go/flotilla/v1/*.pb.go clients/go/flotillav1/
        need python3-protobuf golang-go
        clients/generator/generate.py
        ;;
    --test)
        need "$packages_build git python3-grpcio python3-mypy golang-go golang-google-grpc-dev"
        need protoc-gen-go-1-3
        build_client_packages
        build_release cmd/flotilla
        cluster_test_environment
        exec tests/clients/install_test.py
        ;;
    *) die "clients: unexpected arguments '$*'; see ./dev clients --help" ;;
    esac
}
