#!/bin/sh
# run.sh PROGRAM DIR: runs the conformance data as a test, which is skipped where there is no DIR.
if [ ! -d "$2" ]; then
    echo "skipped: there is no conformance data in $2"
    exit 77
fi
exec "$1" "$2" --diff
