# Debian's source packages, and the cache for what is compiled from them.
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

# Unpacks the authors' archive of Debian 13's source package, which is the same in every revision.
fetch_pinned_rocksdb() {
    local file=rocksdb_$pinned_rocksdb.orig.tar.gz
    say "Fetching RocksDB $pinned_rocksdb from Debian 13"
    { debian_13_lists deb-src && apt_apart source --download-only --tar-only rocksdb/trixie; } ||
        die "Debian 13's source package rocksdb cannot be downloaded; see $log"
    sha256sum --check <<<"$pinned_rocksdb_sha256  $file" >>"$log" 2>&1 ||
        die "Debian 13's source package does not have the expected $file; see $log"
    { mkdir rocksdb && tar -xf "$file" -C rocksdb --strip-components 1; } || die "$file cannot be unpacked"
}

# The patch for the installed RocksDB; nothing if there is none. Configuring tries the library anyway.
rocksdb_patch() {
    local file
    command -v dpkg-query >/dev/null || return 0
    file=$root/storage/patches/rocksdb-$(pkg-config --modversion rocksdb).patch
    [[ ! -f $file ]] || echo "$file"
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

# Prints the directory that pkg-config must search for a sound RocksDB; nothing if the system's is one.
mended_rocksdb_path() {
    local file entry
    file=$(rocksdb_patch)
    [[ -n $file ]] || return 0
    entry=$(cache_entry "rocksdb-$(installed_version librocksdb-dev)" "$(cat "$file")" "$mended_flags" \
        "$(declare -f compile_mended_files)")
    fill_cache "$entry" compile_mended_files || return
    echo "$entry/lib/pkgconfig"
}
