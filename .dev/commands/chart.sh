# ./dev chart: render examples/kubernetes from the Helm chart, or test the chart
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev chart [--test [--schemas DIRECTORY]]

Renders the manifests in examples/kubernetes from the chart in examples/helm. Helm, kubectl and
Kubernetes come from conda-forge, through micromamba.

    --test                change nothing, but check that the manifests are current, and run the
                          chart and the manifests against a real control plane
    --schemas DIRECTORY   also check the optional resources against the CRDs in this directory:
                          Certificate, Issuer, PodMonitor and PrometheusRule, from their makers
TEXT
}

render_manifests() { # directory
    local name
    for name in guard placement nodes admin backup; do
        {
            echo "# Rendered from examples/helm by ./dev chart."
            helm template flotilla examples/helm --show-only "templates/$name.yaml" \
                --set updateStrategy=RollingUpdate,guard.everyNamespace=true |
                sed '1d; /^# Source: /d; /^$/d'
        } >"$1/$name.yaml"
    done
}

test_chart() { # directory of the schemas, or nothing
    local file
    need "$packages_build curl openssl python3 python3-yaml"
    want_kubernetes
    want_from_conda_forge kubectl kubectl kubernetes-client=1.34.3
    mkdir -p build/chart
    render_manifests build/chart
    for file in build/chart/*.yaml; do
        diff -u "examples/kubernetes/${file##*/}" "$file" ||
            die "chart: the manifests differ from the chart; run ./dev chart"
    done
    helm lint --quiet examples/helm
    build_release cmd/flotilla
    FLOTILLA_BIN=$root/build/release/cmd/flotilla PYTHONPATH=bench/harness CHART_SCHEMAS=$1 \
        /usr/bin/python3 -Bu tests/image/chart_test.py || [[ $? -eq 77 ]]
}

command_run() {
    [[ $# -eq 0 || $* == --test || ($# -eq 3 && "$1 $2" == "--test --schemas" && -d $3) ]] ||
        die "chart: unexpected arguments '$*'; see ./dev chart --help"
    want_from_conda_forge helm helm kubernetes-helm=4.2.0
    PATH=$cache/helm/bin:$cache/kubectl/bin:$PATH
    command -v helm >/dev/null || die "chart: helm is missing; install it or micromamba"
    if [[ $# -eq 0 ]]; then render_manifests examples/kubernetes; else test_chart "${3:-}"; fi
}
