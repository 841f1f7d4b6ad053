# ./dev bench: run the load generator, or an experiment
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev bench hot-issuer|hot-pair|counterparties|bank|holds|put|get|mixed|scan [OPTIONS]
./dev bench limits [--seconds 3] [--directory DIR] [--json FILE]
./dev bench raft [--duration-ms 1000] [--batches 1,8,64,512]
./dev bench waits [--rounds N]

Builds Flotilla and runs its load generator against a running router. Two commands need no cluster:
`limits` measures this machine's limits (disk, engine, gRPC, sockets) in less than a minute, `raft`
the Raft core alone (entries and steps per second, bytes allocated per entry, memory of an idle
core).

`waits` times what users wait for after a fault, such as an error message or a drain, and compares
each with its bound. It starts its own clusters, and needs an idle machine.

Every option of the load generator:

    ./dev bench hot-issuer --help     (the binary's own text, once it is built)
    ./dev bench raft --help

./dev bench compare [--quick] [--rows LIST] [--systems LIST] [--rounds N] [--neighbours] [--tls]
                    [--workloads LIST] [--out DIR] [--resume] [--regressions] [--publish]

Measures the build that is shipped: the first run compiles its libraries (./dev libraries). With
DEV_LIBRARIES=system it measures the demo's build; so do the experiments below. Values do not
compress.

Gives Flotilla, PostgreSQL and etcd the same loads in turns, each with three copies on this disk and
fsync on. Prints Markdown tables of medians and ratios, then one line of JSON, and writes the
details to build/benchmarks/. Exit code 1 when a floor is missed. --rows takes rows or whole tables:

    wide       transfers among 100,000 accounts, and reservations among 100,000 issuers
    wide-slow  the same with every sync 1 ms slower, and with floors against PostgreSQL
    main       transactions, puts and a hot issuer, with goals against PostgreSQL
    main-slow  the same with the slower syncs
    ycsb       YCSB A, B, C and F
    own        snapshot scans against release 0.1.0, which is built once; 1,024 ranges against one;
               a hot issuer that is cut against one that is not
    etcd       gets, pipelined puts, memory, failover and restart, with goals against etcd
    gateway    etcd's API, with floors against etcd; only when it is named, since it needs Go

--rows wide-slow --rounds 1 takes about two minutes. --publish rewrites the tables of
docs/performance.md. --regressions compares this tree with the last release instead of the peers.
Both are built as for the tests; exit code 1 when a row has lost more than a tenth.

--quick is one short round, about ten minutes. Results are saved as they come, and --resume adds
the missing ones. --workloads put,hot,read tries more numbers of clients, and draws charts.
--neighbours measures everything a second time beside one nice-15 compute loop per processor; exit
code 1 when a row falls below half of its quiet ratio. --tls measures Flotilla and etcd with mutual
TLS too; exit code 1 when a row falls below 0.8 of its plaintext ratio. With --neighbours that must
hold beside the loops too. FLOTILLA_BIN names a binary to measure instead. Every option:

    ./dev bench compare --options

./dev bench scale-out [--groups LIST] [--kinds LIST] [--rounds N] [--seconds S] [--publish]

Measures each figure against its floor and goal, in under ten minutes. The groups are:

    nodes     the rate of 3, 6 and 12 nodes under equal processor quotas, against four separate
              clusters of three, and the messages per operation. Draws the curve into
              build/benchmarks/scale-out.svg. The quotas are new cgroups, which usually need root.
    overload  each kind of request with 30 times the calls that saturate it, against its peak
    aged      the processor time of a reservation in a used store, against a new one
    beats     the idle beats of a node among 100 simulated ones
    oracle    the oracle's longest pause at 100,000 simulated ranges, against a planning round

Ends with one line of JSON. Exit code 1 when a floor is missed, 2 when a group cannot be measured.
--publish rewrites the figures of docs/performance.md. FLOTILLA_BIN names a binary to measure
instead. Every option: ./dev bench scale-out --help

./dev bench leases [--groups LIST] [--rounds N] [--seconds S] [--small] [--publish]

Measures against floors: holds on one hot counter beside PostgreSQL, 100,000 holds that lapse
together, renewals and expiries beside etcd, the hand-over of a lock, and idempotency keys against
request ids. Takes about five minutes a round. Exit code 1 when a floor is missed.

./dev bench faults [--groups LIST] [--systems LIST] [--rounds N] [--seconds S] [--rate N]
                   [--publish]

Offers puts at a third of capacity, and brings one fault at a time, beside etcd: a full disk, a
lossy link, slow disks, large writes on slow links, a rolling restart, a flood and an import. Works
in network and mount namespaces of its own, which need root or user namespaces. Takes about nine
minutes a round, or five with --systems flotilla. Exit code 1 when a floor is missed.

./dev bench scale [--groups LIST] [--rounds N] [--minutes M] [--resume] [--out DIR]

Measures puts against the number of ranges (1 to 1,024), the size of values (16 B to 64 KiB) and the
offered load, and what idle ranges cost; each on a fresh cluster, in turns, into
build/benchmarks/scale.*. Measures again when others use the machine meanwhile. Ends with one line
of JSON; exit code 1 when any number of ranges is more than 15% slower than one. Every option: ./dev
bench scale --help

./dev bench transactions [--groups NAME...] [--rounds N] [--seconds S]

Compares multi-range writes with single-range writes, and measures fairness, contention, writers
beside a scan, and orphan locks. Takes four minutes. Exit code 1 when a target is missed.
The same as ./dev bench compare --transactions.

./dev bench watch [--groups NAME...] [--rounds N] [--puts N] [--idle-watches N] [--seconds S]

Measures watches, each figure against its target: the time from a put to its event beside
transactions, next to etcd's; the processor time of a put beside 10,000 idle watches; the lag of
progress over idle ranges; ordered watches over 1, 16 and 256 ranges; and the memory of stalled
clients. Takes a few minutes, and ends with one line of JSON. Exit code 1 when a target is missed.

./dev bench size [--groups NAME...] [--keys N] [--rounds N] [--seconds S] [--limit-mib N]
                 [--directory DIR]

Loads 10 million keys once, and measures against targets: gets and puts beside a store of a tenth of
that; gets when every disk read takes 1 ms; and both with each node's memory limited to a quarter of
the data. That limit is a new cgroup below the benchmark's own; where none may be made, the row says
SKIPPED. Takes about ten minutes and 15 GB of disk, and ends with one line of JSON. Exit code 1 when
a target is missed. With --directory the stores are kept, and a later run does not load them again.

./dev bench backup [--groups NAME...] [--rounds N] [--seconds S] [--ranges N] [--mib SMALL LARGE]

Measures against targets: puts and 10,000 idle ranges beside a continuous backup, and its lag; a
full backup and a restore of 2 GiB beside pg_dump and pg_restore; and their time and memory beside
those of 200 MiB. Needs about 25 GB of disk, and ends with one line of JSON. Exit code 1 when a
target is missed.

./dev bench etcd-size [--mib 10240] [--nodes 1] [--memory-mib 1024]

Puts 10 GiB through the etcd gateway while a watch follows, then lists all of it in pages. Needs
about 20 GB of disk for each node. Exit code 1 when a node passes its memory budget.

./dev bench kubernetes-size [--scale 1] [--memory-mib 2048]

Has kube-apiserver list and watch 1 GiB of Secrets and 100,000 ConfigMaps on three nodes, which
restart in turn. --scale 0.02 uses a fiftieth of that. Exit code 1 when an object or an event is
wrong, or the API server fills a cache again.

./dev bench clients [--rounds N] [--seconds S]

Compares the puts of the Python and TypeScript clients, 256 in flight, with those of each language's
etcd3 against etcd. Exit code 1 below twice their rate.

./dev bench stalled-clients [--watchers N] [--scans N] [--memory-mib N] [--router] [--tls]

Measures a server's resident memory while thousands of watchers have stopped reading and hundreds of
scans run at once. Exit code 1 above 1.25 times --memory, or when another client loses anything.
./dev bench watch includes it.

./dev bench slow-follower [--pairs N] [--seconds S] [--clients LIST] [--delay-ms D]

Makes the disk of one of three nodes alternately slow and fast (strace delays its syncs) under puts,
and compares the medians; shows the follower's append latency next to the quorum's. Exit code 1 when
the median rose by more than 10%.

./dev bench elections [--timeouts-ms LIST] [--rounds N] [--seconds S] [--loops N] [--disk-mib N]

Helps to choose the election timeout: compares the gap after a leader is killed on a quiet machine
with elections per minute while busy loops compete for the processors. Ends with one line of JSON.

./dev bench split [--splits N] [--writers N]

Repeatedly splits ranges under writes, and compares the longest write around each split with an
equal period without one. Exit code 1 when it is above 50 ms at the 99th percentile.

./dev bench merge [--merges N] [--writers N]

The same for merges. Exit code 1 above 150 ms.

./dev bench grow [--mib N] [--kills N]

Writes two gigabytes into one range, which becomes about thirty, kills nodes on the way, and reads
all of it back. Then deletes it. Exit code 1 unless the ranges are merged again.

./dev bench zones [--round-trip-ms MS] [--rounds N] [--seconds S]

Puts three nodes and three members of placement into zones that are 5 ms apart, by relays on
loopback. Compares the median put of 8 clients with that of one, with placement led near and far;
the same after placement's lead has followed the writers; and follower reads with the leader's.
Ends with one line of JSON; exit code 1 when a ratio is above 1.25.

./dev bench quiet [--ranges N] [--seconds S]

Measures the cost of 10,000 idle ranges: processor time of a node when idle and while another node
is down, memory per range, and how long a node takes to serve again. Ends with one line of JSON.

./dev bench thaw [--rounds N] [--still-s S] [--value-bytes N] [--in-flight N]

Pauses one of three nodes for some seconds under puts, resumes it, and measures the throughput while
it catches up, in the median and in the worst second. Exit code 1 when the worst is below 30% of the
rate before.

./dev bench snapshot [--rounds N] [--mib N] [--rate N] [--seconds S] [--node-options TEXT]

Moves the replica of a large range to a node and away from it again, while the node's other ranges
are written. Reports their p99 and longest gap, and the node's longest turn and disk write, with and
without the move. Ends with one line of JSON.

./dev bench placement [oracle|transfer|failover|move|scale-out|members]... [--small] [--rate N]

Measures placement, each figure against its bound: timestamps, leader transfer, a killed node, a
replica that moves, two added nodes, and placement's leader killed, frozen and cut off. Ends with
one line of JSON; exit code 1 when a bound is missed.

./dev bench threads [--loads NAME...] [--rounds N] [--seconds S] [--keys N] [--in-flight N]

Measures processor time per thread and operation for puts and gets, with one loop thread and one
worker and with the defaults of 16 processors, and derives the rate at which each kind of thread
would saturate there. Exit code 1 when the first loop has more than half of all loops' time.

./dev bench queue [--rounds N] [--rows N] [--overwrites N] [--retention-s S]

Measures the cost of old versions: scans a queue that was filled and emptied a hundred times and one
that was filled once, and overwrites a key a million times. Exit code 1 when the old queue takes 50%
longer, or the key keeps its history.

./dev bench soak [--minutes 30] [--kill-every-s 180] [--pace 1] [--out DIR]

Runs reservations, transfers, interactive transactions, holds on one counter, 5,000 renewed leases,
a queue, watchers, scans and deletions at once, while ranges split and merge and nodes are killed.
The live data stays constant. Verifies it, and draws rate, p99, processor time, bytes written,
memory, disk and ranges into build/benchmarks/soak.svg. Exit code 1 when data is wrong, or one of
those figures drifts by a fifth in the second half. p99 follows the machine's speed, so it is judged
as a ratio to the latency of a fresh cluster. That needs idle processors: on two cores, use --pace
0.25. A feed and a continuous backup run throughout. The backup is pruned, and at the end restored
and compared.
TEXT
    if [[ ${1:-} == compare || ${1:-} == waits ]] || is_experiment "${1:-}"; then return; fi
    help_of_program "$flotilla" bench "$@"
}

is_experiment() { # name
    [[ $1 == soak || $1 == leases || $1 == faults || $1 == kubernetes-size ||
        -x bench/experiments/${1//-/_}.py ]]
}

build_simulators() {
    need "$packages_build"
    configure_debug >&2 || die "configuring failed; see above"
    ninja -C build/debug tests/sim/idle_beats \
        tests/placement_sim/flotilla_{placement_sim,oracle_pauses} >&2 ||
        die "the build failed; see above"
}

run_experiment() { # the name of one in bench/experiments/, options...
    local program=bench/experiments/${1/-/_}.py packages=$packages_scale
    [[ $1 != slow-follower ]] || packages=$packages_slow
    [[ $1 != split && $1 != merge && $1 != grow && $1 != queue ]] || packages=$packages_split
    [[ $1 != backup ]] || packages="python3 $packages_postgresql"
    [[ $1 != etcd-size ]] || packages=$packages_split
    [[ $1 != kubernetes-size ]] || program=bench/kubernetes/kubernetes_size.py \
        packages="python3 python3-grpcio openssl"
    [[ $1 != kubernetes-size ]] || export PYTHONPATH=$root/bench/harness
    [[ $1 != watch ]] || packages="$packages_split etcd-server"
    [[ $1 != soak ]] || program=bench/soak/soak.py packages="$packages_split gnuplot-nox"
    [[ $1 != leases ]] || program=bench/leases/leases.py \
        packages="$packages_split etcd-server $packages_etcd_go $packages_postgresql"
    [[ $1 != faults ]] || program=bench/faults/faults.py \
        packages="$packages_split etcd-server gcc libc6-dev iproute2 nftables"
    [[ $1 != placement ]] || packages=$packages_placement
    [[ $1 != clients ]] || packages="$packages_split etcd-server python3-etcd3"
    shift
    [[ ${1:-} != --help ]] || exec "$program" --help
    need "$packages"
    [[ $program != */kubernetes_size.py ]] || want_kubernetes
    if [[ $program == */clients.py ]]; then
        build_node_client
        need_node_etcd3
    fi
    if [[ $program == */scale_out.py && ($* != *--groups* || $* =~ beats|oracle) ]]; then
        build_simulators
        set -- "$@" --simulators build/debug/tests
    fi
    [[ -n ${FLOTILLA_BIN:-} ]] || build_for_comparison
    FLOTILLA_BIN=${FLOTILLA_BIN:-$root/$flotilla} exec "$program" "$@"
}

binary_of_release() ( # commit
    # shellcheck source=/dev/null
    source .dev/commands/upgrade-test.sh
    released_binary "$1"
)

compares_with_release() { # options...
    [[ " $*" != *" --release"* ]] || return 1
    [[ ! " $*" =~ \ --(rows|workloads) || " $* " =~ [\ ,=](own|snapshot-scan)[\ ,] ]]
}

run_comparison() { # options...
    local release scan=()
    need "$packages_compare"
    [[ $* == *--systems* && $* != *postgresql* ]] || need "$packages_postgresql"
    if [[ $* == *gateway* ]]; then
        need "$packages_etcd_go"
        want_kubernetes
    fi
    if compares_with_release "$@"; then
        need "$packages_build git lld"
        release=$(binary_of_release 747247ff) || exit 1
        scan=(--release "$release")
    fi
    if [[ -z ${FLOTILLA_BIN:-} ]]; then
        if [[ -n ${release:-} ]]; then # it is built as build/debug is
            configure_debug >&2 || die "configuring failed; see above"
            ninja -C build/debug cmd/flotilla >&2 || die "the build failed; see above"
            scan+=(--like-release build/debug/cmd/flotilla)
        fi
        build_for_comparison
    fi
    FLOTILLA_BIN=${FLOTILLA_BIN:-$root/$flotilla} exec bench/compare/compare.py "${scan[@]}" "$@"
}

run_regressions() { # options...
    local previous
    need "$packages_build git lld $packages_scale"
    previous=$(binary_of_release 019a49df) || exit 1
    configure_debug >&2 || die "configuring failed; see above"
    ninja -C build/debug cmd/flotilla >&2 || die "the build failed; see above"
    FLOTILLA_BIN=$root/build/debug/cmd/flotilla exec bench/compare/compare.py \
        --previous "$previous" --systems flotilla --rows main,ycsb,own,etcd "$@"
}

command_run() {
    local word others=()
    if [[ ${1:-} == compare ]]; then
        shift
        [[ ${1:-} != --transactions ]] || run_experiment transactions "${@:2}"
        [[ ${1:-} != --options ]] || exec bench/compare/compare.py --help
        for word in "$@"; do
            [[ $word == --regressions ]] || others+=("$word")
        done
        [[ ${#others[@]} -eq $# ]] || run_regressions "${others[@]}"
        run_comparison "$@"
    fi
    if is_experiment "${1:-}"; then
        run_experiment "$@"
    fi
    build_release cmd/flotilla
    if [[ ${1:-} == waits ]]; then
        need "$packages_split iproute2"
        FLOTILLA_BIN=$root/$flotilla exec tests/cluster/waits.py "${@:2}"
    fi
    exec "$flotilla" bench "$@"
}
