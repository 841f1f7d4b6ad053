# RocksDB and gRPC as packages and published figures have them.
# shellcheck shell=bash disable=SC2154 # ./dev, common.sh and fill_cache set the shared variables
#
# Debian compiles RocksDB, gRPC and Abseil without -DNDEBUG: every step of a search in a memtable checks the
# order of its neighbours with two more comparisons, checksums do without the processor's instruction, and
# every step of a call checks what its author wanted to be sure of. Here Debian's source packages, with our
# patches, are compiled as their authors mean them to be in production, for link-time optimisation.

production_flags="-O3 -DNDEBUG -flto=auto -fPIC -fno-plt -w"
production_flags+=" -fstack-protector-strong -fstack-clash-protection -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3"
# Every x86-64 processor since 2008 has SSE4.2; Debian's baseline does without.
[[ $(uname -m) != x86_64 ]] || production_flags+=" -msse4.2 -mpclmul -fcf-protection=full"

# One line per tenth of the way, or a pointer to the log when it fails.
compile() { # source package, targets, options of cmake...
    local name=$1 targets=$2 code=0
    shift 2
    say "Building $name for production, once; the log is $log"
    cmake -G Ninja -S "$name" -B "$name-objects" -DCMAKE_BUILD_TYPE=Release \
        -DBUILD_SHARED_LIBS=OFF -DCMAKE_AR=/usr/bin/gcc-ar -DCMAKE_RANLIB=/usr/bin/gcc-ranlib \
        -DCMAKE_CXX_STANDARD=17 "-DCMAKE_CXX_FLAGS_RELEASE=$production_flags -ffile-prefix-map=$PWD/=" \
        "-DCMAKE_C_FLAGS_RELEASE=$production_flags -ffile-prefix-map=$PWD/=" \
        "-DCMAKE_INSTALL_PREFIX=$PWD/installed" "-DCMAKE_PREFIX_PATH=$PWD/installed" "$@" >>"$log" 2>&1 ||
        die "configuring $name failed; see the end of $log"
    # shellcheck disable=SC2086 # the targets are words
    NINJA_STATUS='%p ' ninja -j "$(nproc)" -C "$name-objects" $targets 2>&1 | tee -a "$log" |
        awk '/^ *[0-9]+% / { now = int($1 / 10); if (now > shown) { shown = now; printf "    %s\n", $1 > "/dev/stderr" } }' ||
        code=$?
    [[ $code -eq 0 ]] || die "building $name failed; see the end of $log"
}

# What the compiler thinks of the libraries' code while it links is for their authors.
describe() { # pkg-config name, version, libraries
    cat >"$entry/lib/pkgconfig/$1.pc" <<PC
flotilla_build=for production
Name: $1
Description: compiled for production by ./dev libraries
Version: $2
Libs: -Wno-alloc-size-larger-than -Wno-stringop-overflow -Wno-lto-type-mismatch -Wno-odr -L$entry/lib $3
PC
}

production_rocksdb=$pinned_rocksdb
production_rocksdb_patches=("$root/storage/patches/rocksdb-$production_rocksdb"{,-rollback}.patch)

fetch_production_rocksdb() {
    local file
    fetch_pinned_rocksdb
    # This release relies on <cstdint> coming with other headers, which ends with GCC 15.
    (($(gcc_major) < 15)) || export CXXFLAGS="${CXXFLAGS:-} -include cstdint"
    for file in "${production_rocksdb_patches[@]}"; do apply_patch rocksdb "$file"; done
}

# The library is optimized as a whole here, once, and not whenever a program is linked. The tests of
# storage thus link in seconds, and run the very machine code that is shipped.
compile_rocksdb() {
    local production_flags="$production_flags -fno-semantic-interposition"
    local feature options=(-DWITH_LZ4=ON -DROCKSDB_BUILD_SHARED=OFF -DFAIL_ON_WARNINGS=OFF -DPORTABLE=ON)
    for feature in TESTS TOOLS {CORE,BENCHMARK,TRACE}_TOOLS GFLAGS LIBURING {PERF,IOSTATS}_CONTEXT; do
        options+=("-DWITH_$feature=OFF")
    done
    # Most of the time goes into reading the same headers, so many files are compiled as one.
    options+=(-DCMAKE_UNITY_BUILD=ON -DCMAKE_UNITY_BUILD_BATCH_SIZE=40)
    fetch_production_rocksdb || return
    SOURCE_DATE_EPOCH=$(stat -c %Y rocksdb/HISTORY.md) compile rocksdb rocksdb "${options[@]}"
    say "Optimizing rocksdb as a whole"
    # GCC 12 crashes if it may divide this work.
    # shellcheck disable=SC2086 # the flags are words
    g++ $production_flags -r -nostdlib -flinker-output=nolto-rel -flto-partition=one \
        -Wl,--undefined=rocksdb_open rocksdb-objects/librocksdb.a -o rocksdb.o >>"$log" 2>&1 &&
        ar rcs "$entry/lib/librocksdb.a" rocksdb.o &&
        cp -r rocksdb/include rocksdb/LICENSE.* "$entry/" &&
        describe rocksdb "$production_rocksdb" "$entry/lib/librocksdb.a -llz4 -lstdc++ -lm -lpthread" &&
        echo "Cflags: -I$entry/include" >>"$entry/lib/pkgconfig/rocksdb.pc"
}

production_rocksdb_entry() {
    cache_entry "rocksdb-$production_rocksdb-production" "$production_flags" "$pinned_rocksdb_sha256" \
        "$(cat "${production_rocksdb_patches[@]}")" "$(declare -f compile describe compile_rocksdb)"
}

# The same machine code as a shared library, because the thread sanitizer can only excuse whole
# libraries. The system's library has another name, and so cannot take its place.
link_shared_rocksdb() {
    local name=librocksdb.so.flotilla
    g++ -shared "-Wl,-soname,$name" -o "$entry/lib/$name" -Wl,--whole-archive "$static/lib/librocksdb.a" \
        -Wl,--no-whole-archive -llz4 -lpthread >>"$log" 2>&1 &&
        sed "s|^Libs:.*|Libs: -L$entry/lib -Wl,-rpath,$entry/lib -lrocksdb_pinned -lstdc++|" \
            "$static/lib/pkgconfig/rocksdb.pc" >"$entry/lib/pkgconfig/rocksdb.pc" &&
        ln -s "$name" "$entry/lib/librocksdb_pinned.so"
}

# Prints the directory that pkg-config must search for the packages' RocksDB, on any system.
pinned_rocksdb_path() { # why the system's will not do, "shared" for a shared library
    local static entry
    need "$packages_rocksdb"
    static=$(production_rocksdb_entry)
    entry=$static
    [[ -f $static/ready ]] ||
        say "$1, so RocksDB $pinned_rocksdb is compiled. That takes about 15 minutes on two processors, once."
    fill_cache "$static" compile_rocksdb || return
    if [[ ${2:-} == shared ]]; then
        entry=$(cache_entry "rocksdb-$pinned_rocksdb-shared" "$static" "$(declare -f link_shared_rocksdb)")
        fill_cache "$entry" link_shared_rocksdb || return
    fi
    echo "$entry/lib/pkgconfig"
}

# The patch for the installed gRPC (rpc/patches/README.md); /dev/null if there is none.
grpc_patch() {
    local version file
    version=$(installed_version libgrpc-dev)
    file=$root/rpc/patches/grpc-${version%%-*}.patch
    [[ -f $file ]] || file=/dev/null
    echo "$file"
}

# The C core, over the system's shared OpenSSL. Abseil's many archives find each other in a group.
compile_grpc() {
    local package archive abseil="" options=(-DgRPC_BUILD_TESTS=OFF -DgRPC_BUILD_CODEGEN=OFF)
    fetch_source abseil libabsl-dev
    compile abseil install -DABSL_PROPAGATE_CXX_STD=ON -DBUILD_TESTING=OFF
    for package in ABSL CARES PROTOBUF RE2 SSL ZLIB; do
        options+=("-DgRPC_${package}_PROVIDER=package")
    done
    fetch_source grpc libgrpc-dev
    patch --directory grpc --strip 1 --fuzz 0 --input "$(grpc_patch)" >>"$log" 2>&1 ||
        die "$(grpc_patch) does not apply; see $log"
    # Reading these headers once instead of 400 times nearly halves the time.
    printf '#include <%s>\n' algorithm atomic functional map memory set string vector \
        absl/{container/inlined_vector,status/statusor,synchronization/mutex,time/time}.h \
        absl/strings/str_{cat,format,join}.h absl/types/{optional,variant}.h >common.h
    echo "cmake_language(DEFER CALL target_precompile_headers grpc PRIVATE
        \"\$<\$<COMPILE_LANGUAGE:CXX>:$PWD/common.h>\")" >precompile.cmake
    compile grpc "grpc gpr" "${options[@]}" "-DCMAKE_PROJECT_grpc_INCLUDE=$PWD/precompile.cmake"
    cp grpc-objects/lib{grpc,gpr,upb,address_sorting}.a installed/lib*/libabsl_*.a "$entry/lib/" || return
    for archive in "$entry"/lib/libabsl_*.a; do
        archive=${archive##*/lib}
        abseil+=" -l${archive%.a}"
    done
    describe grpc "$(pkg-config --modversion grpc)" \
        "-Wl,--start-group -lgrpc -lgpr -lupb -laddress_sorting$abseil -Wl,--end-group -lcares -lre2 -lz -lstdc++ -lm -lpthread"
}

# Prints the directories that pkg-config must search, as meson takes them; compiles what is missing.
production_path() {
    local rocksdb grpc
    command -v dpkg-query >/dev/null || die "gRPC for production is compiled from Debian's source package, so it needs Debian; ./dev demo and ./dev serve do not"
    need "$packages_build $packages_libraries"
    rocksdb=$(production_rocksdb_entry)
    grpc=$(cache_entry "grpc-$(installed_version libgrpc-dev)-production" "$production_flags" \
        "$(installed_version libabsl-dev)" "$(cat "$(grpc_patch)")" \
        "$(declare -f compile describe compile_grpc)")
    fill_cache "$rocksdb" compile_rocksdb && fill_cache "$grpc" compile_grpc || return
    echo "$rocksdb/lib/pkgconfig,$grpc/lib/pkgconfig"
}
