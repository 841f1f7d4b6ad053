#!/bin/bash
# Checks the one-way dependencies of docs/internals/architecture.md by reading every #include, that
# the store does not name the ledger, and the size of folders. Prints one line for each violation
# and ends with exit code 1 if there was one.
# Without arguments it checks the tree it is in; with a directory, that one.
set -euo pipefail
cd "${1:-$(dirname "$0")/..}"

folders="base raft storage txn range router leases layers/ledger placement rpc layers/backup layers/etcd clients bench program layers/console server cmd"
# Libraries inside of a folder, with dependencies of their own.
inner_folders="raft/host layers/ledger/files layers/ledger/rpc layers/console/reading placement/plan layers/backup/io layers/etcd/kv layers/etcd/lock layers/etcd/server layers/etcd/json layers/etcd/import bench/etcd_client"

# What each folder may include besides itself.
allowed_for() {
    case $1 in
    base) ;;
    raft) echo base ;;
    raft/host) echo raft storage base ;;
    storage) echo base ;;
    txn) echo storage base ;;
    placement/plan) echo base ;;
    placement) echo placement/plan raft raft/host txn storage base ;;
    range) echo raft raft/host txn storage base ;;
    router) echo range txn storage base ;;
    rpc) echo range router leases placement placement/plan raft raft/host txn storage base ;;
    layers/backup) echo layers/ledger placement router range txn storage base ;;
    leases | layers/ledger | layers/etcd) echo router range txn storage base ;;
    layers/ledger/files) echo layers/ledger txn storage base ;;
    layers/ledger/rpc) echo layers/ledger rpc "$(allowed_for rpc)" ;;
    layers/backup/io) echo rpc layers/backup layers/ledger "$(allowed_for rpc)" ;;
    layers/etcd/kv | layers/etcd/lock) echo layers/etcd leases router range txn storage base ;;
    layers/etcd/server | layers/etcd/json) echo layers/etcd layers/etcd/kv layers/etcd/lock layers/etcd/server rpc "$(allowed_for rpc)" ;;
    layers/etcd/import) echo layers/backup/io txn base ;;
    clients) echo rpc range router leases layers/ledger layers/ledger/rpc placement txn base ;;
    program) echo clients rpc "$(allowed_for rpc)" ;;
    layers/console/reading) echo layers/ledger/rpc "$(allowed_for layers/ledger/rpc)" ;;
    layers/console) echo layers/console/reading layers/ledger program rpc "$(allowed_for rpc)" ;;
    server) echo layers/ledger layers/ledger/rpc layers/console program clients layers/backup layers/etcd layers/etcd/server layers/etcd/json rpc "$(allowed_for rpc)" ;;
    bench* | cmd | tests) echo "$folders $inner_folders" ;;
    esac
}

# The components of a node's store, from low to high. Each includes only those before it, by their
# one header range/NAME/NAME.h; formats/ has no state, and a header for each format. Only the two
# that orchestrate include the state of others. Headers directly in range/ and in protocol/ are
# everybody's, but a router includes only protocol/ and the limits.
range_order="protocol formats lanes eraser core apply node inbox caches disk requests stats snapshot
    peers locks renewals expiring read compare size gc import split_merge admin replica repair worker"
range_orchestrators="replica worker"
# Sub-folders of which only the order is checked. "." stands for the sources directly in the folder.
declare -A orders=([router]="claims admission core coordinator expiring once watching . interactive"
    [router/coordinator]="wait batch commit ."
    [layers/backup]=". archive agent restore standby feed io"
    [placement]="plan state oracle view service . report driver")
SOURCES_PER_FOLDER_MAX=32

# Libraries that belong to one folder: a pattern of the header and who may include it.
library_rules() {
    cat <<'RULES'
^grpc/ rpc layers/backup/io tests
^protobuf-c/ rpc layers/ledger/rpc layers/backup/io layers/etcd/kv layers/etcd/lock layers/etcd/server layers/etcd/json bench/etcd_client tests
^curl/ layers/backup/io layers/etcd/import
^librdkafka/ layers/backup/io tests
^zstd\.h$ layers/backup
^google/ rpc tests
^microhttpd\.h$ rpc
^gnutls/ rpc
^rocksdb/ storage tests
^utf8proc\.h$ base layers/ledger/files
^xxhash\.h$ base
^yaml\.h$ base
RULES
}

# The store, and what it runs on. They include no layer, and do not name the ledger.
store_folders="base raft storage txn range router leases placement rpc"

# Where they may name it all the same: a pattern of the file, and one of the text.
ledger_exceptions() {
    cat <<'RULES'
# The protos stay where the manual says, and the wire fixes their names.
^rpc/proto/ .*
^rpc/ flotilla\.v1\.Ledger|knows_ledgers|paused_ledgers_from
^(rpc/kv/|leases/holds\.c|placement/state/settings\.c) may[-_]damage[-_]ledgers
# The manual teaches these permissions, and stored grants are read by their prefix.
^base/access/ .*
. \bACCESS_(LEDGER|LEDGER_FORCE|OF_LEDGERS)\b
^txn/safeguards\.h ACCESS_LEDGER_(PREFIX|END)
# The manual teaches the settings, and what each cluster version brings.
^base/control/(settings\.[ch]|features\.h) .*
. ledger[-_]bar|LEDGER_BAR
# Stored entries are read by the cluster version that brought them.
^placement/state/versions\.h .*
^(placement/state|txn)/ (PLACEMENT_SINCE|FEATURE)_LEDGERS
# A label of the metric client_call_us.
^rpc/grpc/server/timing\.c "ledger"
RULES
}

# Deterministic state machines are handed time, threads, disk and network; they fetch none of it.
pure_folders="raft raft/host txn placement/plan layers/backup leases layers/etcd layers/etcd/kv layers/etcd/lock"
impure_headers='^(pthread|threads|time|unistd|fcntl|poll|signal|sys/.*|netinet/.*|arpa/.*)(\.h)?$|^base/(containers/mailbox|mutex)\.h$'

libraries=$(library_rules)
exceptions=$(ledger_exceptions)
violations=0
complain() {
    echo "$1: $2"
    violations=$((violations + 1))
}

contains() {
    [[ " $1 " == *" $2 "* ]]
}

# Sets `owner`: the folder or inner folder that a path belongs to.
owner_of() { # path
    owner=${1%%/*}
    [[ ! $1 =~ ^layers/[a-z]+ ]] || owner=${BASH_REMATCH[0]}
    local inner
    for inner in $inner_folders; do
        [[ $1 != "$inner"/* ]] || owner=$inner
    done
}

check_own() { # file folder included
    local owner
    owner_of "$3"
    local first=$owner
    if [[ $3 == etcd/*.pb-c.h ]]; then
        [[ $2 =~ ^(layers/etcd|bench/etcd_client|rpc|tests) ]] || complain "$1" "$2/ must not include \"$3\""
    elif [[ $3 != */* ]]; then
        # Files next to each other in tests/ may be named briefly; elsewhere paths start at the root.
        [[ $2 == tests || $2 == rpc* ]] || complain "$1" "\"$3\" must be named by its path from the root"
    elif contains "$folders $inner_folders tests" "$first"; then
        [[ $first == "$2" ]] || contains "$(allowed_for "$2")" "$first" ||
            complain "$1" "$2/ must not include \"$3\""
    else
        contains "rpc layers/ledger/rpc layers/backup/io layers/etcd/server tests" "$2" || complain "$1" "\"$3\" is in no folder of this project"
    fi
}

is_below() { # lower higher order
    local name seen=false
    for name in $3; do
        [[ $name != "$2" || $seen == false ]] || return 0
        [[ $name != "$1" ]] || seen=true
    done
    return 1
}

check_range() { # file included
    if [[ $1 == router/* && $2 == range/* && ! $2 =~ ^range/(protocol/|limits.h|lanes/lanes.h) ]]; then
        complain "$1" "a router shares only range/protocol/ with a node, not \"$2\""
        return
    fi
    [[ $2 =~ ^range/([a-z_]+)/(.*)$ && $1 != tests/* ]] || return 0
    local theirs=${BASH_REMATCH[1]} header=${BASH_REMATCH[2]} own=""
    [[ ! $1 =~ ^range/([a-z_]+)/ ]] || own=${BASH_REMATCH[1]}
    [[ $theirs != protocol ]] || return 0
    # The lanes hold no state of a store: transports run them, and routers share their time-outs.
    [[ $2 != range/lanes/lanes.h || $own == formats ]] || return 0
    if [[ $own == "$theirs" ]]; then
        return 0
    elif ! is_below "$theirs" "$own" "$range_order"; then
        complain "$1" "\"$2\" is not below it (range_order in tests/layering.sh)"
    elif [[ $theirs != formats && $header != "$theirs.h" ]] && ! contains "$range_orchestrators" "$own"; then
        complain "$1" "range/$theirs/ keeps \"$2\" to itself; include range/$theirs/$theirs.h"
    fi
}

check_orders() { # file included
    local parent own theirs
    for parent in "${!orders[@]}"; do
        [[ $1 == "$parent"/* && $2 =~ ^$parent/([a-z_]+)/ ]] || continue
        theirs=${BASH_REMATCH[1]} own=.
        [[ ! $1 =~ ^$parent/([a-z_]+)/ ]] || own=${BASH_REMATCH[1]}
        [[ $own == "$theirs" ]] || is_below "$theirs" "$own" "${orders[$parent]}" ||
            complain "$1" "\"$2\" is not below it (orders in tests/layering.sh)"
    done
}

check_sizes() { # folders...
    local count folder
    while read -r count folder; do
        [[ $count -le $SOURCES_PER_FOLDER_MAX ]] ||
            echo "warning $folder/ has $count source files; a part of them may deserve a sub-folder"
    done < <(find "$@" \( -name '*.[ch]' -o -name '*.py' \) -printf '%h\n' | sort | uniq -c)
}

check_library() { # file folder included
    local pattern who
    while read -r pattern who; do
        if [[ $3 =~ $pattern ]] && ! contains "$who" "$2"; then
            complain "$1" "only $who may include <$3>"
        fi
    done <<<"$libraries"
}

check_purity() { # file folder included
    # All workers of a node share its locks and its cache, behind mutexes. That starts no thread.
    local table='^txn/(newest_cache\.c|locks/((heads|locks|lock_search|open_parts)\.c|lock_table\.h))$'
    [[ ! $1 =~ $table || ($3 != pthread.h && $3 != base/mutex.h) ]] || return 0
    if contains "$pure_folders" "$2" && [[ $3 =~ $impure_headers ]]; then
        complain "$1" "$2/ is a deterministic state machine and must not include $3"
    fi
}

check_ledger_name() { # file line text
    local text=$3 files allowed
    while read -r files allowed; do
        [[ $files != "#" && $1 =~ $files ]] || continue
        while [[ -n $text && $text =~ $allowed ]]; do
            text=${text/"${BASH_REMATCH[0]}"/}
        done
    done <<<"$exceptions"
    [[ ${text,,} != *ledger* ]] ||
        complain "$1:$2" "the store must not name the ledger (ledger_exceptions in tests/layering.sh)"
}

read -ra tops <<<"$folders tests"
while IFS=: read -r file included; do
    [[ -n $file ]] || continue
    name=${included:1:-1}
    owner_of "$file"
    folder=$owner
    if [[ ${included:0:1} == '"' ]]; then
        check_own "$file" "$folder" "$name"
        check_range "$file" "$name"
        check_orders "$file" "$name"
    fi
    # A library in quotes is still that library.
    check_library "$file" "$folder" "$name"
    check_purity "$file" "$folder" "$name"
done < <(grep -rEo --include='*.[ch]' '^[[:space:]]*#[[:space:]]*include[[:space:]]*("[^"]+"|<[^>]+>)' "${tops[@]}" |
    sed -E 's/:[[:space:]]*#[[:space:]]*include[[:space:]]*/:/')
check_sizes "${tops[@]}"
files=$(find "${tops[@]}" -name '*.[ch]' | wc -l)

# The table of locks has those of all ranges. An evaluation that read a neighbour's would diverge.
while read -r file; do
    [[ $file =~ ^txn/(evaluation\.h|evaluate\.c|locks/(span_locks|lock_rows)\.c)$ ]] ||
        complain "$file" "ask the node's locks through txn/locks/span_locks.h, which keeps to the span"
done < <(grep -rlsw --include='*.[ch]' all_locks txn)

read -ra store <<<"$store_folders"
while IFS=: read -r file line text; do
    check_ledger_name "$file" "$line" "$text"
done < <(grep -rIin ledger "${store[@]}")

if [[ $files -eq 0 ]]; then
    complain "$PWD" "no source files found"
fi
echo "$files files checked, $violations violations"
[[ $violations -eq 0 ]]
