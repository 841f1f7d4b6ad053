#!/bin/sh
# The smallest shape of the model of leases holds, and what breaks it is found. All: ./dev model.
command -v spin >/dev/null || { echo "skipped: spin is not installed" && exit 77; }
exec "$(dirname "$0")/models.py" --jobs 1 --optimisation 0 three-voters
