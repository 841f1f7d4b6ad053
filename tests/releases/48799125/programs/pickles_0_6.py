"""Loads what this release has pickled."""

import base64
import pickle

from flotilla import ALL, REST, LedgerTotal, NewTransfer, RecordedChange, TrialBalance, up_to

PICKLED = """
gASVWQIAAAAAAABdlCiMF2Zsb3RpbGxhLl9sZWRnZXJfdmFsdWVzlIwOUmVjb3JkZWRDaGFuZ2WUk5QpgZRdlCiMAWOUSweMBHJv
b3SUiYiJiYmJjANFVVKUSwKMBmZyb3plbpRLAE5lYmgBjAxUcmlhbEJhbGFuY2WUk5QpgZRdlChoAYwLTGVkZ2VyVG90YWyUk5Qp
gZRdlChoCEsCjAFhlEsDSzJLFEsFZWKFlEsHiGViaAGMC05ld1RyYW5zZmVylJOUKIwFb3JkZXKUfZQojAVwcm9tb5SMGGZsb3Rp
bGxhLl9sZWRnZXJfY2hvaWNlc5SMBkNob3NlbpSTlCmBlF2UKIwFdXBfdG+USwhlYowEZ2lmdJRoGymBlF2UKIwDYWxslEsAZWKM
A2FkYZRoGymBlF2UKIwEcmVzdJRLAGVijARzaG9wlEtQdYwIdHJhbnNmZXKUTk5DAJQpTnSUgZR9lCiMBmZvcmNlZJSIjAlrZWVw
X29wZW6UiYwKbWF5X2V4Y2VlZJSJdWJoFSiMBHJvb22UTowHcG9zdGluZ5SMBHN0YXmUTmgpKU50lIGUfZQoaC2JaC6IaC+JdWJl
aAGMEEV4dGVuZGVkLl9leHRlbmSUk5RoAYwIVHJhbnNmZXKUk5QpgZRdlChoMowHcGVuZGluZ5RoPH2UKGgjSvz///+MBWhvdGVs
lEsEdX2UKGgjaAhoPmgIdU5oKUsHiYlOTk5OTn2UKYllYn2UKIwJcmVtYWluaW5nlH2UKGgjSv////9oPksBdYwIcG9zdGluZ3OU
aDCFlHWGlFKUhpQu
"""
EXPECTED = [
    RecordedChange("c", 7, "root", False, True, False, False, False, False, "EUR", 2, "frozen", 0,
                   None),
    TrialBalance((LedgerTotal("EUR", 2, "a", 3, 50, 20, 5),), 7, True),
    NewTransfer("order", {"promo": up_to(8), "gift": ALL, "ada": REST, "shop": 80}, forced=True),
    NewTransfer("room", None, "posting", "stay", keep_open=True),
]

results, stay = pickle.loads(base64.b64decode(PICKLED))
print(results == EXPECTED, results[2].forced, results[3].keep_open)
print(*results, stay, sep="\n")
print(stay.remaining, stay.postings)
