#!/bin/sh
# keeper.sh PROGRAM DIRECTORY NODES PORT: runs a cluster until this script's input ends, and then
# stops the cluster and removes DIRECTORY. The input also ends when the tests die, in whatever way.
#
# cluster.go embeds this script, and runs it in a session of its own. PROGRAM may be empty.
program=${1:-${FLOTILLA_BIN:-flotilla}}
directory=$2
nodes=$3
port=$4

if ! command -v "$program" >/dev/null; then
    echo "put flotilla on the PATH, or check FLOTILLA_BIN" >&2
fi

# Settings that are meant for another cluster must not reach this one.
for name in $(env | grep -o '^FLOTILLA_[A-Z0-9_]*'); do
    unset "$name"
done

# The directory is removed below, so it must be a new one.
mkdir -m 700 "$directory" || exit
"$program" dev-cluster --data-dir="$directory/data" --nodes="$nodes" --port="$port" </dev/null &

# The keeper must outlive the signal that it sends below. The cluster has started already, so it
# does not inherit this.
trap '' HUP INT TERM

# Leave the output to the cluster, which prints nothing there until it is ready. So the tests read
# a byte if the cluster has started, and the end of the output if it has failed.
exec >/dev/null 2>&1

# The tests write nothing, so this returns when the input ends.
read -r _

kill -TERM 0 # the whole process group
wait
rm -rf "$directory"
