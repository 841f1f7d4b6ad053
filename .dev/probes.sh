# Whether this machine has what a Debian package would give, however it came here.
# shellcheck shell=bash

# What shows it, as words KIND:NAME. A package that is not listed gives a program of its own name.
signs_of() { # package
    case $1 in
    libc6-dev) echo header:stdio.h ;;
    libprotoc-dev) echo file:include/google/protobuf/compiler/plugin.h ;;
    libgrpc-dev) echo recent:grpc ;;
    meson) echo recent:meson ;;
    librocksdb-dev | libcriterion-dev | libjemalloc-dev | libgnutls28-dev | \
        libexpat1-dev | librdkafka-dev | libprotobuf-dev) [[ $1 =~ lib([a-z]+) ]] && echo "library:${BASH_REMATCH[1]}" ;;
    libyaml-dev) echo library:yaml-0.1 ;;
    libssl-dev) echo recent:openssl ;;
    libcurl4-openssl-dev) echo library:libcurl ;;
    libclang-rt-*) echo clang:sanitizers ;;
    lib*-dev) echo "library:${1%-dev}" ;;
    llvm | llvm-*) echo clang:llvm-symbolizer ;;
    python3) echo file:bin/python3 ;;
    python3-grpcio) echo module:grpc ;;
    python3-protobuf) echo module:google.protobuf ;;
    python3-venv) echo module:ensurepip ;;
    python3-*) echo "module:${1#python3-}" ;;
    golang-etcd-server-dev) echo file:share/gocode/src/go.etcd.io/etcd ;;
    golang-google-grpc-dev) echo file:share/gocode/src/google.golang.org/grpc ;;
    golang-github-jackc-pgx-v4-dev) echo file:share/gocode/src/github.com/jackc/pgx/v4 ;;
    golang-mongodb-mongo-driver-dev) echo file:share/gocode/src/go.mongodb.org/mongo-driver ;;
    libgrpc-java) echo file:share/java/grpc-api.jar ;;
    libnetty-java) echo file:share/java/netty-codec-http2.jar ;;
    libperfmark-java) echo file:share/java/perfmark-api.jar ;;
    libgeronimo-annotation-1.3-spec-java | libguava-java | libprotobuf-java)
        [[ $1 =~ lib(.+)-java ]] && echo "file:share/java/${BASH_REMATCH[1]}.jar"
        ;;
    default-jdk-headless) echo program:javac ;;
    protobuf-compiler-grpc-java-plugin) echo program:grpc_java_plugin ;;
    postgresql) echo postgresql:initdb ;;
    ca-certificates) ;; # each system keeps them elsewhere, and its curl knows where
    # Only Debian's own libraries are fetched as source packages.
    dpkg-dev) ! command -v dpkg-query >/dev/null || echo program:dpkg-source ;;
    binutils) echo program:objdump program:readelf ;;
    build-essential) echo program:make program:dpkg-buildpackage ;;
    chromium-driver) echo program:chromedriver ;;
    debhelper) echo program:dh ;;
    dnsmasq-base) echo program:dnsmasq ;;
    etcd-client) echo program:etcdctl ;;
    etcd-server) echo program:etcd ;;
    g++-aarch64-linux-gnu) echo program:aarch64-linux-gnu-g++ ;;
    gnuplot-nox) echo program:gnuplot ;;
    golang-go) echo program:go ;;
    iproute2) echo program:ip ;;
    lld) echo program:ld.lld ;;
    man-db) echo program:man ;;
    nftables) echo program:nft ;;
    ninja-build) echo program:ninja ;;
    protobuf-c-compiler) echo program:protoc-c ;;
    protobuf-compiler) echo program:protoc ;;
    protobuf-compiler-grpc) echo program:grpc_python_plugin ;;
    protoc-gen-go-*) echo program:protoc-gen-go ;;
    systemd) echo program:systemd-analyze ;;
    systemd-container) echo program:systemd-nspawn ;;
    *) echo "program:$1" ;;
    esac
}

has_part_of_clang() { # sanitizers, or a program of LLVM
    local resources
    command -v clang || return
    if [[ $1 == sanitizers ]]; then
        resources=$(clang -print-resource-dir) || return
        find -L "$resources/lib" -name 'libclang_rt.asan*' | grep .
    else
        command -v "$(clang "-print-prog-name=$1")"
    fi
}

# Prints in words what is lacking, or nothing.
probe() { # KIND:NAME
    local name=${1#*:} words
    case $1 in
    program:*) words="the program $name" && PATH=$PATH:/usr/sbin:/sbin command -v "$name" ;;
    library:*) words="the library that pkg-config knows as $name" && pkg-config --exists "$name" ;;
    recent:grpc) words="gRPC 1.51 or later, or else micromamba" && { command -v micromamba || has_recent_grpc; } ;;
    recent:meson) words="meson 1.0 or later, or else micromamba" && { command -v micromamba || has_recent_meson; } ;;
    recent:openssl) words="OpenSSL 3, with its headers" && pkg-config --exists 'openssl >= 3' 'openssl < 4' ;;
    header:*) words="the header $name" && gcc -E -include "$name" -x c /dev/null ;;
    file:*) words=/usr/$name && [[ -e $words ]] ;;
    clang:*) words="clang's $name" && has_part_of_clang "$name" ;;
    module:*)
        words="the module $name for /usr/bin/python3"
        /usr/bin/python3 -c "import importlib.util; assert importlib.util.find_spec('$name')"
        ;;
    postgresql:*)
        words="PostgreSQL's server, with $name"
        compgen -G "/usr/lib/postgresql/*/bin/$name" || command -v "$name"
        ;;
    esac &>/dev/null || echo "$words"
}

# One line for each thing that these packages would give and that is not here.
lacking() { # packages...
    local package sign words
    for package in "$@"; do
        for sign in $(signs_of "$package"); do
            words=$(probe "$sign")
            [[ -z $words ]] || echo "    $words (in Debian: $package)"
        done
    done
}

# The names under which to install these. Parts of LLVM must fit the clang that is here, and
# without one are Debian's default, as clang will be. Any PostgreSQL will do.
with_versions() { # packages...
    local package version
    for package in "$@"; do
        if [[ $package =~ ^(libclang-rt-dev|llvm|postgresql)$ ]]; then
            [[ -n $(lacking "$package") ]] || continue
            if [[ $package != postgresql ]] && version=$(clang -dumpversion 2>/dev/null); then
                package=${package/#llvm/llvm-${version%%.*}}
                package=${package/%-dev/-${version%%.*}-dev}
            fi
        fi
        echo "$package"
    done
}
