# Debian's libraries for arm64, and qemu, in the cache. The system's apt and dpkg never learn of them.
# shellcheck shell=bash disable=SC2154 # ./dev, common.sh and fill_cache set the shared variables

sysroot_libraries=usr/lib/aarch64-linux-gnu

download_arm64_packages() { # names...
    local options=(-o APT::Architecture=arm64 -o APT::Architectures=arm64 -o "Dir::Cache=$PWD/debs"
        -o "Dir::State=$PWD/debs" -o Dir::State::status=/dev/null -o Debug::NoLocking=true)
    source_lists apt
    sed -i -e 's/^Types: deb-src/Types: deb/' -e 's/^deb-src /deb /' -e '/^Architectures:/d' apt/parts/*
    mkdir -p debs/archives/partial
    apt_apart "${options[@]}" update &&
        apt_apart "${options[@]}" install -y --download-only --no-install-recommends "$@" &&
        rm -r apt
}

# Only what compiling and loading need: qemu shows a program every file that is here in place of the
# machine's own.
unpack_arm64_packages() { # directory
    local file
    for file in debs/archives/*.deb; do dpkg-deb --extract "$file" all || return; done
    mkdir -p "$1/usr/share"
    mv all/usr/include all/usr/lib "$1/usr/" || return
    [[ ! -d all/usr/share/pkgconfig ]] || mv all/usr/share/pkgconfig "$1/usr/share/"
    [[ ! -d all/lib ]] || cp -a all/lib/. "$1/usr/lib/" || return
    ln -s usr/lib "$1/lib"
    while read -r file; do
        ln -sfn "$1$(readlink "$file")" "$file" || return
    done < <(find "$1" -type l -lname '/*')
}

# The same steps as for this machine, with the other tools.
mend_arm64_rocksdb() ( # sysroot
    sysroot=$1
    [[ -n $(rocksdb_patch) ]] || exit 0
    # shellcheck disable=SC2317 # compile_mended_files calls it
    g++() { aarch64-linux-gnu-g++ "--sysroot=$sysroot" "$@"; }
    compile_mended_files &&
        cp "$entry/lib/librocksdb_mended.a" "$sysroot/$sysroot_libraries/" &&
        sed "s| -L$entry/lib||" "$entry/lib/pkgconfig/rocksdb.pc" \
            >"$sysroot/$sysroot_libraries/pkgconfig/rocksdb.pc"
)

arm64_packages() {
    # shellcheck disable=SC2086 # the list is words
    printf '%s\n' $packages_build | grep '^lib.*-dev$'
}

make_sysroot() {
    say "Downloading Debian's libraries for arm64, once; the log is $log"
    # shellcheck disable=SC2046 # the list is words
    download_arm64_packages $(arm64_packages) ||
        die "Debian's packages for arm64 cannot be downloaded; see $log"
    unpack_arm64_packages "$entry/sysroot" && mend_arm64_rocksdb "$entry/sysroot" &&
        printf "[constants]\nsysroot = '%s'\n" "$entry/sysroot" >"$entry/sysroot.ini"
}

# Prints the entry of the cache that has sysroot/ and sysroot.ini; makes it if it is missing.
arm64_entry() {
    local entry patch
    patch=$(rocksdb_patch)
    entry=$(cache_entry arm64 "$(arm64_packages)" "$(installed_version librocksdb-dev)" \
        "$(installed_version libgrpc-dev)" "$(cat "${patch:-/dev/null}")" "$mended_flags" \
        "$(declare -f unpack_arm64_packages compile_mended_files)")
    fill_cache "$entry" make_sysroot && echo "$entry"
}

# Debian 13's is a static program. Debian 12's aborts in a child that starts threads, as the crash
# tests do.
unpack_qemu() {
    say "Downloading Debian 13's qemu, once; the log is $log"
    debian_13_lists deb &&
        apt_apart -o "Dir::Cache=$PWD/apt" download qemu-user/trixie &&
        dpkg-deb --extract qemu-user_*.deb all && mv all/usr/bin/qemu-aarch64 "$entry/"
}

# Prints the program's path; downloads it if it is missing.
qemu_for_arm64() {
    local entry
    entry=$(cache_entry qemu trixie)
    fill_cache "$entry" unpack_qemu && echo "$entry/qemu-aarch64"
}
