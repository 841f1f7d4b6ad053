"""Loads what this release has pickled."""

import base64
import pickle

from flotilla import Committed, Hold, Written

PICKLED = """
gASVuAEAAAAAAABdlCiMEGZsb3RpbGxhLl92YWx1ZXOUjAdXcml0dGVulJOUKYGUXZQoSwdLAYWUiUMAlIllYmgBjARIb2xklJOU
KYGUXZQoSwdLAYWUiGgHiUsJjARvcGVulGViaAGMCUNvbW1pdHRlZJSTlCmBlH2UKIwFdmFsdWWUjAF4lIwHdmVyc2lvbpRLB4wI
cmVwbGF5ZWSUiYwGcmVzdWx0lGgHjA5zdGVwc19kaWZmZXJlZJSJdWJoAymBlF2UKEsHSwGFlIhoB4hlYmgJKYGUXZQoSwdLAYWU
iEMBcpSJSwmMBmxhcHNlZJRlYmgPKYGUfZQoaBJoE2gUSwdoFYloFkMBeJRoF4l1YowQZmxvdGlsbGEuX2Vycm9yc5SMB1JlZnVz
ZWSUk5SMAm5vlIWUUpR9lCiMBnJlYXNvbpSMBWJvdW5klIwDa2V5lEMBa5SMBm51bWJlcpRLA4wFc3RhdGWUTmgViWgXiXViaCOM
B1Vua25vd26Uk5SMBGxvc3SUhZRSlH2UKIwKcmVxdWVzdF9pZJRDAmlklIwPaWRlbXBvdGVuY3lfa2V5lE6MBmFuY2hvcpROdWJl
Lg==
"""
EXPECTED = [
    Written(7, (1,), False),
    Hold(7, (1,), True, 9, state="open"),
    Committed("x", 7, False),
    Written(7, (1,), True, steps_differed=True),
    Hold(7, (1,), True, 9, result=b"r", state="lapsed"),
    Committed("x", 7, False, result=b"x"),
]

*results, refused, unknown = pickle.loads(base64.b64decode(PICKLED))
print(results == EXPECTED, refused.reason, refused.key, refused.number, unknown.request_id)
for each in results:
    print(each.result, each.steps_differed, getattr(each, "state", "-"))
print(*results[3:], vars(results[5]), sep="\n")
