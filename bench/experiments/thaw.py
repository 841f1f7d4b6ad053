#!/usr/bin/python3
"""An alias of `faults --groups thaw`, for Flotilla alone."""

import os
import sys

if __name__ == "__main__":
    faults = os.path.join(sys.path[0], "../faults/faults.py")
    os.execv(faults, [faults, "--groups", "thaw", "--systems", "flotilla", "--rounds", "3",
                      *sys.argv[1:]])
