#!/bin/sh
# Restarts the nodes and members whose pods have an outdated template, and ends when all are current
# and ready. Helm waits for this job, since it counts an OnDelete stateful set as ready at once.
#
# A pod whose server has not started is part of no quorum, so it is deleted at once: that is how an
# upgrade repairs. Any other pod is evicted, which the API server refuses while another one is down.
set -u
account=${ACCOUNT_DIR:-/var/run/secrets/kubernetes.io/serviceaccount}
pods=api/v1/namespaces/$NAMESPACE/pods
host=$KUBERNETES_SERVICE_HOST
case $host in *:*) host="[$host]" ;; esac
trap 'exit 1' TERM

api() { # path, options of curl...
    path=$1
    shift
    printf 'Authorization: Bearer %s' "$(cat "$account/token")" |
        curl --silent --show-error --fail --max-time 20 --noproxy '*' --cacert "$account/ca.crt" \
            --header @- --header 'Accept: application/yaml' \
            --header 'Content-Type: application/json' "$@" \
            "https://$host:$KUBERNETES_SERVICE_PORT/$path"
}

field() { # YAML, name of a field in its metadata, spec or status
    printf '%s\n' "$1" | sed -n "s/^  $2: //p"
}

read_set() { # stateful set
    found=$(api "apis/apps/v1/namespaces/$NAMESPACE/statefulsets/$1") || return
    [ "$(field "$found" generation)" = "$(field "$found" observedGeneration)" ] || return
    printf '%s\n' "$found"
}

# The status lags behind the pods. With updatedReplicas, it cannot count an evicted pod as ready.
is_ready() { # YAML of a stateful set
    ready=$(field "$1" readyReplicas)
    updated=$(field "$1" updatedReplicas)
    for count in $(field "$1" replicas) "${updated:-0}"; do # replicas is in the spec and the status
        [ "$count" = "${ready:-0}" ] || return
    done
}

# Prints the name and uid of each outdated pod, and whether its server has started.
outdated_pods() { # stateful set, its YAML
    selector="app=flotilla-$1,controller-revision-hash!=$(field "$2" updateRevision)"
    found=$(api "$pods" --get --data-urlencode "labelSelector=$selector") || return
    printf '%s\n' "$found" | awk '
        function flush() { if (name) print name, uid, started; name = ""; started = "false" }
        /^- / { flush(); part = $2 }
        /^  [a-z]/ { part = $1 }
        part == "metadata:" && /^    name: / { name = $2 }
        part == "metadata:" && /^    uid: / { uid = $2 }
        part == "status:" && /^      started: true/ { started = "true" }
        END { flush() }'
}

restart() { # name, uid, whether its server has started
    options="{\"preconditions\": {\"uid\": \"$2\"}}"
    if [ "$3" = false ]; then
        api "$pods/$1" --request DELETE --data "$options"
    else
        api "$pods/$1/eviction" --data "{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\",
            \"metadata\": {\"name\": \"$1\"}, \"deleteOptions\": $options}"
    fi >/dev/null
}

while :; do
    finished=true
    for set in placement node; do
        if ! state=$(read_set $set) || ! outdated=$(outdated_pods $set "$state"); then
            finished=false
            continue
        fi
        [ -z "$outdated" ] && is_ready "$state" && continue
        finished=false
        if [ -z "$outdated" ]; then
            echo "Not all pods of $set are ready yet"
            continue
        fi
        echo "$outdated" | while read -r name uid started; do
            if refusal=$(restart "$name" "$uid" "$started" 2>&1); then
                echo "$name is stopping"
            else
                case $refusal in
                *429*) echo "$name waits until the other pods of its kind are ready" ;;
                *) echo "$name: $refusal" ;;
                esac
            fi
        done
    done
    [ $finished = false ] || break
    sleep "${PAUSE_SECONDS:-5}"
done
echo "All nodes and members are ready, and have the current template."
