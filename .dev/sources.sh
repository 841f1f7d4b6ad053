# The sources of libraries, and the cache for what is compiled from them.
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

# Outside the checkout: every clone shares it, and it survives ./dev clean.
cache=$(realpath -m "${XDG_CACHE_HOME:-${HOME:-$root/build}/.cache}/flotilla")

installed_version() { # package
    dpkg-query -W -f '${source:Version}' "$1"
}

# The directory in the cache for something that is made from these texts.
cache_entry() { # name, whatever the result depends on...
    echo "$cache/$1-$(printf '%s\n' "$(uname -m)" "$(gcc -dumpfullversion)" "${@:2}" | sha256sum | cut -c 1-12)"
}

# Calls the function in an empty directory, unless the entry is complete. It fills "$entry" and may
# write to "$log". Another ./dev that wants the same entry waits.
fill_cache() { # entry, function
    local entry=$1 log=$1.log
    [[ -f $entry/ready ]] || (fill_entry "$2")
}

fill_entry() { # function
    mkdir -p "$cache" || die "the cache $cache cannot be created; choose another place with XDG_CACHE_HOME"
    exec 9>"$entry.lock"
    flock 9
    [[ ! -f $entry/ready ]] || exit 0
    rm -rf "$entry" "$log"
    mkdir -p "$entry/work" "$entry/lib/pkgconfig"
    cd "$entry/work" || exit
    "$1" || die "making $entry failed; see $log"
    rm -rf "$entry/work"
    touch "$entry/ready"
}

# The system's own package sources, asked for source packages. The lists are kept apart from the system's.
source_lists() { # directory
    local codename file
    codename=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    mkdir -p "$1/parts" "$1/lists/partial"
    for file in /etc/apt/sources.list.d/*.sources; do
        if grep -qE "^Suites:(.* )?$codename( |\$)" "$file" 2>/dev/null; then
            sed 's/^Types:.*/Types: deb-src/' "$file" >"$1/parts/$(basename "$file")"
        fi
    done
    { cat /etc/apt/sources.list /etc/apt/sources.list.d/*.list 2>/dev/null || true; } | # either form may be absent
        sed -nE "s/^deb ((\[[^]]*\] )?[^ ]+ $codename(-updates|-security)? .*)/deb-src \1/p" >"$1/parts/others.list"
}

# shellcheck disable=SC2016 # apt expands it
debian_mirror() {
    apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | sort -u | grep -m 1 . ||
        die "apt knows no source of Debian; add one, and run apt-get update"
}

# Ubuntu's apt knows only Ubuntu, and would not trust Debian's signatures.
is_debian_known_to_apt() {
    (debian_mirror) &>/dev/null
}

apt_apart() { # what apt-get is to do...
    apt-get -q -o Dir::Etc::sourcelist=/dev/null -o "Dir::Etc::sourceparts=$PWD/apt/parts" \
        -o "Dir::State::lists=$PWD/apt/lists" -o APT::Sandbox::User= "$@" >>"$log" 2>&1
}

# Lets apt_apart see Debian 13, whichever Debian this is.
debian_13_lists() { # deb or deb-src
    local mirror
    mirror=$(debian_mirror) || exit
    mkdir -p apt/parts apt/lists/partial
    echo "$1 $mirror trixie main" >apt/parts/trixie.list
    apt_apart -o "Dir::Cache=$PWD/apt" update
}

apply_patch() { # directory, patch
    patch --directory "$1" --strip 1 --fuzz 0 --input "$2" >>"$log" 2>&1 || die "$2 does not apply; see $log"
}

# Unpacks the source of an installed package into NAME/ under the working directory.
fetch_source() { # source package, the binary package that gives the version
    local version
    version=$(installed_version "$2")
    say "Fetching the source package $1 $version"
    if [[ ! -d apt ]]; then
        source_lists apt
        apt_apart update || die "the lists of source packages cannot be downloaded; see $log"
    fi
    { apt_apart source --download-only "$1=$version" && dpkg-source -x "$1"_*.dsc "$1" >>"$log" 2>&1; } ||
        die "the source package $1 $version cannot be downloaded: if Debian has a newer one, upgrade $2; see $log"
}

# ---- RocksDB -------------------------------------------------------------------------------------

pinned_rocksdb=9.10.0
pinned_rocksdb_sha256=fdccab16133c9d927a183c2648bcea8d956fb41eb1df2aacaa73eb0b95e43724
pinned_rocksdb_url=https://github.com/facebook/rocksdb/archive/refs/tags/v$pinned_rocksdb.tar.gz
pinned_rocksdb_file=rocksdb_$pinned_rocksdb.orig.tar.gz

# Each of these three puts its authors' archive into the working directory.
rocksdb_from_file() {
    cp -- "$DEV_ROCKSDB_SOURCE" "$pinned_rocksdb_file"
}

# Every revision of Debian 13's source package has the same archive.
rocksdb_from_apt() {
    debian_13_lists deb-src && apt_apart source --download-only --tar-only rocksdb/trixie
}

rocksdb_from_authors() {
    need curl ca-certificates
    curl --fail --silent --show-error --location --connect-timeout 20 --speed-limit 1000 \
        --speed-time 60 --output "$pinned_rocksdb_file" "$pinned_rocksdb_url"
}

try_rocksdb_source() { # function, where it looks
    say "Fetching RocksDB $pinned_rocksdb from $2"
    rm -f "$pinned_rocksdb_file"
    if ! ("$1") >>"$log" 2>&1; then
        say "    It cannot be had from there."
        return 1
    fi
    sha256sum --check <<<"$pinned_rocksdb_sha256  $pinned_rocksdb_file" >>"$log" 2>&1 && return
    say "    That file has the wrong checksum, and is not used."
    return 1
}

# Unpacks the first archive that has the right checksum into rocksdb/.
fetch_pinned_rocksdb() {
    { [[ -n ${DEV_ROCKSDB_SOURCE:-} ]] && try_rocksdb_source rocksdb_from_file "$DEV_ROCKSDB_SOURCE"; } ||
        { is_debian_known_to_apt && try_rocksdb_source rocksdb_from_apt "Debian 13"; } ||
        try_rocksdb_source rocksdb_from_authors "$pinned_rocksdb_url" ||
        die "the source of RocksDB $pinned_rocksdb cannot be had; $log says why. On any machine, download
    $pinned_rocksdb_url
whose SHA-256 is $pinned_rocksdb_sha256.
Copy it here, and repeat your command after
    export DEV_ROCKSDB_SOURCE=/path/to/that/file.tar.gz"
    { mkdir rocksdb && tar -xf "$pinned_rocksdb_file" -C rocksdb --strip-components 1; } ||
        die "$pinned_rocksdb_file cannot be unpacked"
}

# The patch for the installed RocksDB; nothing if there is none, or if that is not Debian's package,
# whose way of compiling is known. Configuring tries the library anyway.
rocksdb_patch() {
    local file
    [[ -z $(missing_packages librocksdb-dev) ]] || return 0
    file=$root/storage/patches/rocksdb-$(pkg-config --modversion rocksdb 2>/dev/null).patch || return 0
    [[ ! -f $file ]] || echo "$file"
}

# Whether PKG_CONFIG_PATH leads to a RocksDB that was patched by hand (storage/patches/README.md).
has_own_rocksdb() {
    [[ $(pkg-config --variable=flotilla_ingestion rocksdb 2>/dev/null) == patched ]]
}

# As Debian compiles the library, assertions included: the classes must be laid out alike.
mended_flags="-std=c++17 -O2 -fPIC -w -fstack-protector-strong -fstack-clash-protection
    -D_FORTIFY_SOURCE=2 -DOS_LINUX -DROCKSDB_PLATFORM_POSIX -DROCKSDB_LIB_IO_POSIX"

# The mended files go into the program, where their symbols take precedence over those of the shared
# library. The rest stays shared, because the thread sanitizer can only excuse whole libraries.
compile_mended_files() {
    local file job symbol wanted="" jobs=()
    if pkg-config --exact-version="$pinned_rocksdb" rocksdb; then
        fetch_pinned_rocksdb
    else
        fetch_source rocksdb librocksdb-dev
    fi
    apply_patch rocksdb "$(rocksdb_patch)"
    while read -r file; do
        say "Compiling RocksDB's $file with storage/patches/"
        # shellcheck disable=SC2086 # the flags are words
        g++ $mended_flags -Irocksdb -Irocksdb/include -c "rocksdb/$file" -o "${file##*/}.o" >>"$log" 2>&1 &
        jobs+=("$!")
    done < <(sed -n 's|^+++ b/||p' "$(rocksdb_patch)")
    for job in "${jobs[@]}"; do wait "$job" || return; done
    for file in ./*.o; do
        symbol=$(nm --defined-only "$file" | awk '$2 == "T" && !seen++ { print $3 }') || return
        wanted+=",--undefined=$symbol"
    done
    ar rcs "$entry/lib/librocksdb_mended.a" ./*.o || return
    cat >"$entry/lib/pkgconfig/rocksdb.pc" <<PC
flotilla_build=of the system, patched
flotilla_ingestion=patched
Name: rocksdb
Description: the system's RocksDB with the files that Flotilla patches
Version: $(pkg-config --modversion rocksdb)
Libs: -Wl$wanted -L$entry/lib -lrocksdb_mended -lrocksdb -lstdc++
PC
}

# Prints the directory that pkg-config must search for a patched RocksDB: the user's own, the
# system's with the mended files, or else the pinned release. Compiles what is missing.
mended_rocksdb_path() { # "shared", if RocksDB must be a shared library
    local file entry
    if has_own_rocksdb; then
        pkg-config --variable=pcfiledir rocksdb
        return
    fi
    file=$(rocksdb_patch)
    if [[ -z $file ]]; then
        pinned_rocksdb_path "This system has no RocksDB that Flotilla can patch" "$@"
        return
    fi
    entry=$(cache_entry "rocksdb-$(installed_version librocksdb-dev)" "$(cat "$file")" "$mended_flags" \
        "$(declare -f compile_mended_files)")
    # Once the pinned release has taken its place, no run waits for the source package again.
    if [[ ! -f $entry/no-source || ! -f $(production_rocksdb_entry)/ready ]]; then
        if fill_cache "$entry" compile_mended_files; then
            echo "$entry/lib/pkgconfig"
            return
        fi
        # The pinned release helps only if another version's source could not be fetched.
        [[ -d $entry/work && ! -d $entry/work/rocksdb && $file != */rocksdb-$pinned_rocksdb.patch ]] || return 1
        touch "$entry/no-source"
        say "Going on with RocksDB $pinned_rocksdb in place of the system's"
    fi
    pinned_rocksdb_path "The system's RocksDB cannot be patched without its source" "$@"
}
