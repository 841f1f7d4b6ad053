#!/usr/bin/python3
"""An alias of `faults --groups slow-follower`, for Flotilla alone."""

import os
import sys

if __name__ == "__main__":
    faults = os.path.join(sys.path[0], "../faults/faults.py")
    os.execv(faults, [faults, "--groups", "slow-follower", "--systems", "flotilla",
                      "--rounds", "5", "--seconds", "3", *sys.argv[1:]])
