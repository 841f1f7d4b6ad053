# ./dev proxy-test: run the clients behind nginx, HAProxy and Traefik
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev proxy-test [SCENARIO]...

Runs all client libraries behind real proxies on loopback, with the settings of docs/proxies.md.
Debian's nginx and HAProxy are unpacked into build/tools/, so no service starts. Traefik comes from
conda-forge, and is left out where there is no micromamba.

no_route     Traefik restarts, and answers 404. No call fails, and no watch or lease ends.
frozen       A router freezes behind HAProxy. Writes, transactions and watches work within 25 s.
in_line      So do transactions that were waiting for a lock there.
streams      HAProxy allows one stream for each connection. No call stalls.
large_value  A value of 1 MiB passes each proxy. With nginx's defaults, the error names the page.
patience     Behind a stand-in that counts calls, idle watches and waits for a lock are left alone.
tls          HAProxy balances TCP for a secure cluster, and a router freezes.
wallet       Python and Go pay while each proxy and each node is killed. The books add up.

Ends with a line "N passed, N failed". Exit code 0 only if none failed.
TEXT
}

# An unpacked program may lack libraries, whose packages differ between Debian's releases.
need_proxy() { # the name of its package and its program
    need_program_of "$1" "$1"
    "$1" -v &>/dev/null || need "$(apt-cache depends "$1" | awk '/^ *Depends: lib/ { print $2 }')"
}

command_run() {
    need "$packages_split golang-go golang-google-grpc-dev"
    need_proxy nginx
    need_proxy haproxy
    want_from_conda_forge traefik traefik traefik
    PATH=$PATH:$cache/traefik/bin
    build_release cmd/flotilla tests/clients/c/{driver,writer}
    build_node_client
    cluster_test_environment
    PYTHONPATH+=:$root/clients/python:$root/bench/wallet:$root/examples/wallet
    exec tests/proxies/proxy_test.py "$@"
}
