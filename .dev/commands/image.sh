# ./dev image: build a container image from the Debian package, and optionally test it
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev image [--package FILE] [--test]

Builds the image flotilla:local: as an OCI layout in build/image/oci, and for `docker load` in
build/image/flotilla.tar. Needs root, but no container engine. Debian comes from this machine's apt
sources. Ends with one line of JSON. docs/containers.md tells how to use the image.

    --package FILE   install this flotilla_*.deb, instead of running ./dev package first
    --test           run examples/kubernetes and examples/compose from the image, in namespaces.
                     kube-apiserver and docker-compose also check the files; they come from
                     conda-forge, and are skipped without micromamba. Logs: build/logs/image/.
                     Also checks the bill of materials against the image.
TEXT
}

image_directory=build/image
image=$image_directory/oci:local
image_user_id=10001 # a number, or Kubernetes cannot verify runAsNonRoot

# shellcheck disable=SC2016 # apt expands them
debian_sources() {
    apt-get indextargets --format 'deb $(REPO_URI) $(RELEASE) $(COMPONENT)' \
        'Origin: Debian' 'Identifier: Packages' | sort -u
}

# The recommended libraries serve backups to S3 and feeds to Kafka, and curl serves the probes.
# Without the standalone sysusers, the package would bring all of systemd.
build_layer() { # package, tar file
    local sources recommended
    sources=$(debian_sources)
    [[ -n $sources ]] || die "image: apt knows no source of Debian; add one, and run apt-get update"
    recommended=$(dpkg-deb --field "$1" Recommends)
    apt-config dump Acquire::http::Proxy Acquire::Check-Valid-Until Acquire::Check-Date \
        >$image_directory/apt.conf
    mmdebstrap --mode=root --variant=essential --aptopt=$image_directory/apt.conf \
        --hook-dir=/usr/share/mmdebstrap/hooks/file-mirror-automount \
        --include="curl,mawk,systemd-standalone-sysusers,$recommended" --include="$(realpath "$1")" \
        --dpkgopt='path-exclude=/usr/share/'{doc,info,locale,man}'/*' \
        --dpkgopt='path-include=/usr/share/doc/*/copyright*' \
        --customize-hook="debian/image/customize.sh \"\$1\" $image_user_id" \
        --customize-hook="/usr/bin/python3 -B .dev/bom.py image \"\$1\"" \
        "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" "$2" - <<<"$sources" ||
        die "image: installing Debian and the package failed; see above"
}

build_image() { # package, version
    local layer=$image_directory/layer.tar
    rm -rf $image_directory/{oci,flotilla.tar}
    mkdir -p $image_directory
    build_layer "$1" $layer
    umoci init --layout $image_directory/oci
    umoci new --image $image
    umoci raw add-layer --image $image $layer
    umoci config --image $image --config.user $image_user_id:$image_user_id \
        --config.entrypoint flotilla --config.cmd help --config.workingdir /var/lib/flotilla \
        --config.env PATH=/usr/local/bin:/usr/bin --config.env LANG=C.UTF-8 \
        --config.label org.opencontainers.image.title=Flotilla \
        --config.label "org.opencontainers.image.version=$2"
    umoci gc --layout $image_directory/oci
    skopeo copy --quiet oci:$image docker-archive:$image_directory/flotilla.tar:flotilla:local
    rm $layer $image_directory/apt.conf
    chmod -R a+rX $image_directory/{oci,flotilla.tar}
}

test_image() {
    need "$packages_build dnsmasq-base iproute2 python3 python3-yaml"
    want_kubernetes
    want_from_conda_forge compose docker-compose docker-compose
    rm -rf $image_directory/bundle
    umoci unpack --image $image $image_directory/bundle
    PATH=$PATH:$cache/compose/bin tests/image/run.sh ||
        die "the test of the image failed; see above, and the logs in build/logs/image/"
    tests/package/check_bom.py $image_directory/bundle/rootfs ||
        die "the image's bill of materials is wrong, or the package is of another build; see above"
}

command_run() {
    local package="" tested=null version
    while [[ $# -gt 0 ]]; do
        case $1 in
        --test) tested=true ;;
        --package)
            [[ -f ${2:-} && $(dpkg-deb --field "$2" Package) == flotilla ]] ||
                die "image: --package takes a flotilla_*.deb, which ./dev package builds"
            package=$2
            shift
            ;;
        *) die "image: unexpected argument '$1'; see ./dev image --help" ;;
        esac
        shift
    done
    [[ $(id -u) -eq 0 ]] || die "image: installing Debian needs root; run it with sudo"
    need "mmdebstrap python3 skopeo umoci"
    if [[ -z $package ]]; then
        ./dev package >&2
        package=$(echo build/package/flotilla_*.deb)
    fi
    version=$(dpkg-deb --field "$package" Version)
    build_image "$package" "$version" >&2
    [[ $tested == null ]] || test_image >&2
    echo "{\"version\":\"$version\",\"directory\":\"$image_directory\",\"tested\":$tested}"
}
