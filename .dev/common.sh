# What the commands of ./dev share: packages, messages and builds.
# shellcheck shell=bash disable=SC2034,SC2154 # variables are shared with ./dev and its commands

# ---- what a bare Debian 12 or 13 needs -------------------------------------------------------

# No name has a version of LLVM or PostgreSQL: `need` finds those. probes.sh must know each package.
packages_build="gcc g++ dpkg-dev patch libc6-dev meson ninja-build pkg-config libgrpc-dev librocksdb-dev libprotobuf-c-dev
    protobuf-c-compiler protobuf-compiler libcriterion-dev libjemalloc-dev libyaml-dev libxxhash-dev
    libcjson-dev libedit-dev libargon2-dev libssl-dev openssl libmicrohttpd-dev libgnutls28-dev
    libzstd-dev libcurl4-openssl-dev libexpat1-dev librdkafka-dev libutf8proc-dev lld ccache"
packages_rocksdb="cmake liblz4-dev patch curl ca-certificates" # to compile the pinned release
packages_clang="clang libclang-rt-dev"
packages_go="golang-go golang-google-grpc-dev protoc-gen-go-1-3"
packages_test="git $packages_go $packages_clang python3 python3-grpcio python3-protobuf
    protobuf-compiler-grpc iproute2 spin zsh fish mandoc man-db curl nftables etcd-client gnuplot-nox
    python3-h2 systemd"
packages_long_test="valgrind chromium chromium-driver kcat esbuild python3-gevent gunicorn"
packages_model="spin gcc libc6-dev python3"
packages_libraries="cmake liblz4-dev libprotobuf-dev libprotoc-dev"
packages_compare="etcd-server etcd-client gnuplot-nox python3"
packages_postgresql="postgresql"
packages_etcd_python="python3-etcd3 python3-etcd3gw"
packages_etcd_go="golang-go golang-etcd-server-dev"
packages_pgx="golang-github-jackc-pgx-v4-dev"
packages_patroni="$packages_postgresql patroni python3-etcd python3-psycopg2"
packages_arm64="g++-aarch64-linux-gnu ccache python3"
packages_scale="gnuplot-nox python3"
packages_placement="iproute2 python3"
packages_split="python3 python3-grpcio python3-h2 python3-protobuf protobuf-compiler-grpc"
packages_package="build-essential debhelper fakeroot git lintian"
packages_archive="binutils patchelf python3"
packages_package_test="debootstrap iproute2 systemd-container"
packages_lint_new="git clang-tidy shellcheck python3-flake8 python3-mypy $packages_etcd_go $packages_go
    $packages_pgx"
packages_lint="$packages_lint_new clang lld clang-format cppcheck binutils systemd"

# ---- talking -----------------------------------------------------------------------------------

bold="" red="" plain=""
if [[ -t 2 && -z ${NO_COLOR:-} && ${TERM:-dumb} != dumb ]]; then
    bold=$'\e[1m' red=$'\e[31m' plain=$'\e[0m'
fi

# Progress goes to standard error, so that standard output ends with the result.
say() {
    echo "${bold}$*${plain}" >&2
}

die() {
    echo "${red}dev: $*${plain}" >&2
    exit 1
}

seconds_since() { # EPOCHREALTIME of the start
    local now=$EPOCHREALTIME
    printf '%d.%d' $(((${now/./} - ${1/./}) / 1000000)) $(((${now/./} - ${1/./}) / 100000 % 10))
}

# A program knows its options best, but nobody should wait for a build to read a text.
help_of_program() { # program, arguments...
    [[ -x $1 ]] || return 0
    echo
    "$@"
}

# ---- set-up ------------------------------------------------------------------------------------

# shellcheck source=.dev/probes.sh
source .dev/probes.sh

missing_packages() { # names...
    local installed name
    [[ $# -gt 0 ]] || return 0
    installed=" $(dpkg-query -W -f '${db:Status-Abbrev}${Package}\n' "$@" 2>/dev/null |
        sed -n 's/^.i *//p' | tr '\n' ' ') " || true
    for name in "$@"; do
        [[ $installed == *" $name "* ]] || echo "$name"
    done
}

package_manager_wait_s=120
package_manager_poll_s=2

# apt-get, whose output shows only if it fails. Another caller's lock (another ./dev, the nightly
# upgrade) is waited for.
package_manager() { # apt-get's arguments...
    local as_root=() log waited_s=0
    [[ $(id -u) -eq 0 ]] || as_root=(sudo)
    log=$(mktemp)
    until "${as_root[@]}" env LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get "$@" </dev/null >"$log" 2>&1; do
        tail -n 30 "$log" >&2
        if ! grep -q 'Could not get lock\|Unable to lock\|Unable to acquire' "$log"; then
            rm -f "$log"
            return 1
        fi
        if ((waited_s >= package_manager_wait_s)); then
            rm -f "$log"
            die "the package manager was busy for $waited_s s: another process has its lock, see above; try again when that has ended"
        fi
        say "Waiting for the package manager: another process has its lock ($waited_s of at most $package_manager_wait_s s)"
        sleep "$package_manager_poll_s"
        waited_s=$((waited_s + package_manager_poll_s))
    done
    rm -f "$log"
}

# Prints why nothing can be installed here, or nothing.
obstacle_to_installing() {
    if ! command -v dpkg-query >/dev/null || ! command -v apt-get >/dev/null; then
        echo "this system has no apt"
    elif [[ $(id -u) -ne 0 ]] && ! command -v sudo >/dev/null; then
        echo "neither root nor sudo is available"
    fi
}

# Prints why not all of them could be installed, or nothing.
install_packages() { # names...
    local name known=() unknown=()
    say "Installing $# packages and what they need: $*"
    if ! package_manager update -q; then
        echo "apt-get update failed (may you use sudo, and is the network there?)"
        return
    fi
    if package_manager install -y -q --no-install-recommends "$@"; then return; fi
    # Other distributions lack some of Debian's names, and one such name makes apt install nothing.
    for name in "$@"; do
        if [[ -n $(apt-cache show "$name" 2>/dev/null) ]]; then known+=("$name"); else unknown+=("$name"); fi
    done
    if ((${#known[@]} > 0 && ${#unknown[@]} > 0)); then
        say "Installing those that apt knows: all but ${unknown[*]}"
        if package_manager install -y -q --no-install-recommends "${known[@]}"; then
            echo "apt does not know ${unknown[*]} (Ubuntu needs its component universe)"
            return
        fi
    fi
    echo "apt-get install failed (see above)"
}

# The packages to look for by their signs, when apt has done what it can. An installed one may be
# too old, and a RocksDB that cannot be patched gives way to the tools that compile one.
packages_in_doubt() { # the wanted packages as one text, the missing ones...
    local name
    for name in "${@:2}"; do
        [[ $name == librocksdb-dev ]] || echo "$name"
    done
    for name in $1; do
        case $name in
        meson | libgrpc-dev | libssl-dev) echo "$name" ;;
        librocksdb-dev)
            [[ $# -eq 1 || -n $(rocksdb_patch) ]] || has_own_rocksdb || tr ' ' '\n' <<<"$packages_rocksdb"
            ;;
        esac
    done
}

# Installs what is missing. Where it cannot, it goes on if all is here by other means, and otherwise
# ends with a list. A command names all its packages in its first call, so that there is one list.
need() { # a list of package names
    local missing why="" list
    # shellcheck disable=SC2046,SC2086,SC2048 # the lists are words
    mapfile -t missing < <(missing_packages $(with_versions $*) | awk '!seen[$0]++')
    if [[ ${#missing[@]} -gt 0 ]]; then
        why=$(obstacle_to_installing)
        [[ -n $why ]] || why=$(install_packages "${missing[@]}") || exit
        [[ -n $why ]] || missing=()
    fi
    # shellcheck disable=SC2046 # the list is words
    list=$(lacking $(packages_in_doubt "$*" "${missing[@]}" | awk '!seen[$0]++'))
    if [[ -z $list ]]; then
        [[ ! " $* " =~ [[:space:]]meson[[:space:]] ]] || use_recent_meson
        return
    fi
    [[ $list != *"program pkg-config"* ]] || list+=$'\n'"Without pkg-config, libraries that are here are listed too."
    [[ $list != *micromamba* ]] || list+=$'\n'"micromamba is a single program, from $micromamba_url."$'\n'"With it on the PATH, ./dev takes gRPC and meson from conda-forge where yours will not do."
    die "not all can be installed: ${why:-the versions of this system will not do}. Install these, and try again:"$'\n'"$list"
}

# Puts one program of a package on the PATH without installing that, which would start its server.
# Of several packages, the first that apt knows is taken.
need_program_of() { # packages, program
    local directory=$root/build/tools/${1##* } package
    PATH=$PATH:$directory/usr/bin:$directory/usr/sbin
    if command -v "$2" >/dev/null; then return; fi
    if command -v apt-get >/dev/null; then
        say "Unpacking $2 into build/tools/"
        mkdir -p "$directory"
        # Downloading needs no root, and the lists that are here may do.
        [[ -n $(obstacle_to_installing) ]] || package_manager update -q || say "Trying with apt's old lists"
        for package in $1; do
            [[ -n $(apt-cache show "$package" 2>/dev/null) ]] || continue
            (cd "$directory" && apt-get download -q "$package" >&2 &&
                dpkg-deb --extract "$package"_*.deb . && rm "$package"_*.deb) && return
            break
        done
    fi
    die "the program $2 is missing and cannot be downloaded (in Debian: ${1// / or }); put it on the PATH"
}

install_from_conda_forge() { # directory, packages...
    say "Installing ${*:2} from conda-forge into $1"
    micromamba create -q -y -p "$1" -c conda-forge "${@:2}" </dev/null >&2
}

# Installs a program that Debian lacks into the cache. Without it, the tests that need it are
# skipped; in continuous integration that would hide them, so there a failed install is fatal.
want_from_conda_forge() { # directory in the cache, program, packages...
    local prefix=$cache/$1 why="micromamba is not installed"
    if [[ -x $prefix/bin/$2 ]] || command -v "$2" >/dev/null; then return; fi
    if command -v micromamba >/dev/null; then
        install_from_conda_forge "$prefix" "${@:3}" && return
        why="micromamba could not install ${*:3}"
        [[ -z ${CI:-} ]] || die "$why"
    fi
    say "The tests that need $2 will be skipped: $why"
}

want_kubernetes() {
    want_from_conda_forge kubernetes kube-apiserver kubernetes-server=1.34.3
}

# ---- building ----------------------------------------------------------------------------------

# shellcheck source=.dev/sources.sh
source .dev/sources.sh
# shellcheck source=.dev/production.sh
source .dev/production.sh
# shellcheck source=.dev/conda_grpc.sh
source .dev/conda_grpc.sh

gcc_major() {
    gcc -dumpfullversion | cut -d . -f 1
}

# Prints the directories that pkg-config must search, as meson takes them; makes what is missing.
libraries_path() { # "shared", if RocksDB must be a shared library
    local path
    path=$(mended_rocksdb_path "$@") || return
    has_recent_grpc || path+=,$(substitute_grpc_path) || return
    echo "$path${PKG_CONFIG_PATH:+,${PKG_CONFIG_PATH//:/,}}"
}

# Configures build/NAME on first use, and again when its options have changed. Returns its failure.
configure() { # name, compiler, meson options...
    local name=$1 compiler=$2 wanted libraries linking=static
    shift 2
    if [[ $* != *-Dpkg_config_path=* ]]; then
        [[ $* != *-Db_sanitize=* ]] || linking=shared
        libraries=$(libraries_path "$linking") || return
        set -- "$@" "-Dpkg_config_path=$libraries"
    fi
    # Only the warnings of Debian's compilers are known. Another's must not end a first build.
    [[ $compiler != gcc || $(gcc_major) == 1[24] ]] || set -- "$@" -Dwerror=false
    wanted="$compiler $*"
    if [[ -f build/$name/build.ninja && $(cat "build/$name/.options" 2>/dev/null) == "$wanted" ]]; then
        return 0
    fi
    rm -rf "build/$name"
    mkdir -p build
    CC=$compiler meson setup "build/$name" "$@" || return
    echo "$wanted" >"build/$name/.options"
}

# Puts ccache before the compilers, once. All clones share its results, because meson's paths are
# relative and the directory is left out of the hash. Debug information may thus name another clone.
use_compiler_cache() {
    [[ :$PATH: == *:/usr/lib/ccache:* ]] || PATH=/usr/lib/ccache:$PATH
    export CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
}

# Passes ninja's output on, and shows each fifth of a long build as progress on descriptor 3.
show_progress() { # build name
    local line part last=0
    while IFS= read -r line; do
        echo "$line"
        [[ $line =~ ^\[([0-9]+)/([0-9]{3,})\] ]] || continue
        part=$((5 * BASH_REMATCH[1] / BASH_REMATCH[2]))
        [[ $part -eq $last ]] || echo "    build/$1: $((20 * part))%" >&3
        last=$part
    done
}

# Configures and builds in a few lines. Only a failure shows what the tools have said.
build() { # build name, function that configures it, targets...
    local log=build/logs/$1.log
    mkdir -p build/logs
    [[ -f build/$1/build.ninja ]] || say "Building in build/$1, which takes minutes once; the log is $log"
    if ! "$2" >"$log"; then
        tail -n 30 "$log" >&2
        die "configuring failed; see above"
    fi
    if ! ninja -C "build/$1" "${@:3}" | show_progress "$1" 3>&2 >>"$log"; then
        sed -n '/^FAILED\|^ninja: /,$p' "$log" >&2
        die "the build failed; see above"
    fi
}

release_options=(--buildtype=release -Doptimization=2 -Ddebug=true -Dc_link_args=-fuse-ld=lld)

# The one build of the demo, of ./dev serve and of the tests: optimized and hardened, with all
# assertions, over the system's libraries. Without link-time optimization an edit costs seconds.
configure_release() {
    use_compiler_cache
    configure release gcc "${release_options[@]}"
}

build_release() { # targets...
    need "$packages_build"
    build release configure_release "$@"
}

# As ./dev upgrade-test builds the releases, so that a benchmark compares the code alone.
configure_comparable() {
    use_compiler_cache
    configure comparable gcc -Djemalloc=false -Dstatic_grpc=true -Dtests=disabled \
        -Dc_link_args=-fuse-ld=lld
}

tested_build=release

cluster_programs=(cmd/flotilla clients/c/libflotilla.so.1.0.0 tests/clients/c/{calls,driver,fields}
    tests/layers/backup/io/target_check examples/{transfer,reserve,seats})

# What a test of real processes expects: the program, and the harness that starts it.
cluster_test_environment() {
    export FLOTILLA_BIN=$root/build/$tested_build/cmd/flotilla PYTHONDONTWRITEBYTECODE=1
    export PYTHONPATH=$root/bench/harness:$root/tests/cluster/support
}

lto_options=(--buildtype=release -Doptimization=3 -Ddebug=true -Db_lto=true "-Db_lto_threads=$(nproc)")

# The tests are switched in place, so that the program is not compiled and linked again for them.
configure_production() { # whether the tests are enabled or disabled
    local libraries
    libraries=$(production_path) || exit
    configure production gcc "${lto_options[@]}" "-Dpkg_config_path=$libraries" || return
    grep -qx "tests = $1" build/production/meson-private/cmd_line.txt ||
        meson configure build/production "-Dtests=$1"
}

# What the packages hold, and published figures are measured with.
build_production() { # targets...
    configure_production disabled >&2 || die "configuring failed; see above"
    ninja -C build/production "$@" >&2 || die "the build failed; see above"
}

# Many hours of virtual time are worth a build of their own, optimised as far as it goes.
configure_simulator() {
    configure simulator gcc "${lto_options[@]}"
}

build_simulator() {
    need "$packages_build"
    build simulator configure_simulator tests/sim/flotilla_sim
}

# For figures that are to be published. Sets $flotilla.
build_for_comparison() {
    if [[ ${DEV_LIBRARIES:-production} == system ]]; then
        build_release cmd/flotilla
        return
    fi
    if [[ ${DEV_LIBRARIES:-} == conda ]]; then
        build conda-production configure_conda_production cmd/flotilla
        flotilla=build/conda-production/cmd/flotilla
        return
    fi
    say "Measuring the build that is shipped; DEV_LIBRARIES=system measures the demo's instead"
    build_production cmd/flotilla
    flotilla=build/production/cmd/flotilla
}

flotilla=build/release/cmd/flotilla
