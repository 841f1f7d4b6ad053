#!/usr/bin/python3
"""How long do writes wait while their two ranges are merged?

Compares the longest write around each of many merges with that of an equal period without one."""

import split

if __name__ == "__main__":
    split.experiment.run(lambda: split.main("merge", __doc__))
