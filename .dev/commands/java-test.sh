# ./dev java-test: build the Java example as its README says, and test it
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev java-test [TEST...]

Builds examples/java with the commands of its README. Runs it against a cluster of one node, through
a relay that loses an answer, and against a server that fails as a proxy or Flotilla would.
TEXT
}

command_run() {
    need "$packages_build python3 python3-grpcio python3-h2 default-jdk-headless libgrpc-java
        libprotobuf-java libguava-java libnetty-java libperfmark-java
        libgeronimo-annotation-1.3-spec-java protobuf-compiler-grpc-java-plugin"
    build_release cmd/flotilla
    cluster_test_environment
    exec tests/clients/java_test.py "$@"
}
