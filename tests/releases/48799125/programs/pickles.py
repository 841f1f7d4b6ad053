"""Loads what this release has pickled."""

import base64
import pickle

from flotilla import Estimate

PICKLED = """
gASVtgAAAAAAAACME2Zsb3RpbGxhLl9xdWVzdGlvbnOUjAhFc3RpbWF0ZZSTlCmBlH2UKIwFYnl0ZXOUSyiMBHJvd3OUSwR1YowQ
ZmxvdGlsbGEuX2Vycm9yc5SMCkluY29tcGxldGWUk5SMB3N0b3BwZWSUhZRSlH2UKIwKcmVxdWVzdF9pZJROjA9pZGVtcG90ZW5j
eV9rZXmUTowGYW5jaG9ylE6MBXNjb3BllE6MB3dyaXR0ZW6USwN1YoaULg==
"""

estimate, incomplete = pickle.loads(base64.b64decode(PICKLED))
print(estimate, estimate == Estimate(bytes=40, rows=4))
print(type(incomplete).__name__, incomplete, incomplete.written)
