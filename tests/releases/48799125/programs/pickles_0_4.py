"""Loads what this release has pickled."""

import base64
import pickle

from flotilla import Balance, Committed, Entry, Hold, KeyOutcome, OpenHold, Statement, Written

PICKLED = """
gASVoAIAAAAAAABdlCiMCWZ1bmN0b29sc5SMB3BhcnRpYWyUk5SMEGZsb3RpbGxhLl92YWx1ZXOUjAdXcml0dGVulJOUhZRSlCho
Bil9lCiMB3ZlcnNpb26USweMB251bWJlcnOUSwGFlIwIcmVwbGF5ZWSUiXVOdJRiKVKUaANoBIwESG9sZJSTlIWUUpQoaBEpfZQo
aApLB2gLaAxoDYiMAmlklEsJjAVzdGF0ZZSMBG9wZW6UdU50lGIpUpRoA2gEjAlDb21taXR0ZWSUk5SFlFKUKGgbKX2UKIwFdmFs
dWWUjAF4lGgKSwdoDYl1TnSUYilSlGgDaBGFlFKUKGgRKX2UKGgKSwdoC2gMaA2IjAZyZXN1bHSUQwFylIwOc3RlcHNfZGlmZmVy
ZWSUiWgVSwloFowGbGFwc2VklHVOdJRiKVKUjBJmbG90aWxsYS5fam91cm5hbHOUjAlTdGF0ZW1lbnSUk5QpgZRdlChoLIwFRW50
cnmUk5QpgZRdlChLB0sASwVLBUMBbpSJiWVihZROaCyMB0JhbGFuY2WUk5QpgZRdlChLBYmISwdlYmViaASMCE9wZW5Ib2xklJOU
KYGUXZQoSwlHP/gAAAAAAABDAWuUSwKGlIWUTmViaASMCktleU91dGNvbWWUk5QpgZRdlCiISwdoJ05lYmgEjBpIb2xkU3RhdHVz
V2l0aFN0ZXBzU2tpcHBlZJSTlCmBlF2UKIwIcmVsZWFzZWSURwAAAAAAAAAAKWVijBBmbG90aWxsYS5fZXJyb3JzlIwHUmVmdXNl
ZJSTlIwCbm+UhZRSlH2UKIwGcmVhc29ulIwIbWlzbWF0Y2iUjANrZXmUTowGbnVtYmVylE5oFk5oDYloKImMDXN0ZXBzX3NraXBw
ZWSUiXViZS4=
"""
EXPECTED = [
    Written(7, (1,), False),
    Hold(7, (1,), True, 9, state="open"),
    Committed("x", 7, False),
    Hold(7, (1,), True, 9, result=b"r", state="lapsed"),
    Statement((Entry(7, 0, 5, 5, b"n", False, False),), None, Balance(5, False, True, 7)),
    OpenHold(9, 1.5, ((b"k", 2),), None),
    KeyOutcome(True, 7, b"r", None),
]

*results, status, refused = pickle.loads(base64.b64decode(PICKLED))
print(results == EXPECTED, results[1].state, status.state, status.steps_skipped, refused.reason)
print(*results, sep="\n")
