# The systems that the archive is tried in. Each is made once, as $cache/bare-NAME.
# shellcheck shell=bash disable=SC2154 # ./dev, common.sh and fill_cache set the shared variables

bootstrap_debian() { # options of debootstrap...
    local mirror
    mirror=$(debian_mirror) || exit
    say "Installing a bare Debian ${entry##*-}, once; the log is $log"
    unshare --mount debootstrap --variant=minbase "$@" "${entry##*-}" "$entry/root" "$mirror" >>"$log" 2>&1 ||
        die "debootstrap has failed; see the end of $log"
}

bare_debian() { # suite
    fill_cache "$cache/bare-$1" bootstrap_debian
}

bootstrap_with_systemd() {
    bootstrap_debian --include=systemd,dbus
}

bootable_debian() {
    fill_cache "$cache/bare-systemd-bookworm" bootstrap_with_systemd
}

# Nothing but the C library and libgcc_s: not even a shell.
unpack_oldest_glibc() {
    say "Installing glibc 2.34 from conda-forge, once; the log is $log"
    micromamba create -q -y -p "$PWD/conda" -c conda-forge sysroot_linux-64=2.34 libgcc </dev/null >>"$log" 2>&1 ||
        die "micromamba has failed; see the end of $log"
    mkdir -p "$entry"/root/{dev,etc,lib64,opt,proc,tmp,usr/local/bin} &&
        cp -L conda/*/sysroot/lib64/*.so.* conda/lib/libgcc_s.so.1 "$entry/root/lib64/"
}

oldest_glibc() {
    fill_cache "$cache/bare-glibc-2.34" unpack_oldest_glibc
}
