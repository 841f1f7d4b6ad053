"""Loads what this release has pickled."""

import base64
import pickle

from flotilla import Committed, Event, Hold, Row, Written

PICKLED = """
gASVSAEAAAAAAABdlCiMEGZsb3RpbGxhLl92YWx1ZXOUjAdXcml0dGVulJOUKYGUXZQoSwdLAYWUiWViaAGMBEhvbGSUk5QpgZRd
lChLB0sBhZSISwllYmgBjAlDb21taXR0ZWSUk5QpgZR9lCiMBXZhbHVllIwBeJSMB3ZlcnNpb26USweMCHJlcGxheWVklIl1YmgB
jANSb3eUk5QpgZRdlChDAWuUQwF2lEsHZWJoAYwFRXZlbnSUk5QpgZRdlChoGGgZSweJSwZDAXWUZWKMEGZsb3RpbGxhLl9lcnJv
cnOUjAdSZWZ1c2VklJOUjAJub5SFlFKUfZQojAZyZWFzb26UjAVib3VuZJSMA2tleZRoGIwGbnVtYmVylEsDdWJoH4wHVW5rbm93
bpSTlIwEbG9zdJSFlFKUfZSMCnJlcXVlc3RfaWSUQwJpZJRzYmUu
"""
EXPECTED = [
    Written(7, (1,), False),
    Hold(7, (1,), True, 9),
    Committed("x", 7, False),
    Row(b"k", b"v", 7),
    Event(b"k", b"v", 7, False, 6, b"u"),
]

*results, refused, unknown = pickle.loads(base64.b64decode(PICKLED))
print(results == EXPECTED, refused.reason, refused.key, refused.number, unknown.request_id)
print(*results, vars(results[2]), sep="\n")
