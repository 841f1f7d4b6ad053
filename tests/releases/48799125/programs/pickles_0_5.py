"""Loads what this release has pickled."""

import base64
import datetime
import pickle

from flotilla import (Account, AccountChange, AccountEntry, Balances, NewTransfer, Transfer,
                      TransferOutcome)

PICKLED = """
gASVFwQAAAAAAABdlCiMF2Zsb3RpbGxhLl9sZWRnZXJfdmFsdWVzlIwHQWNjb3VudJSTlCmBlF2UKIwDYWRhlIwDRVVSlEsCjARv
cGVulEr7////TkMDQWRhlEsySxRLHksHiGViaAGMDUFjY291bnRDaGFuZ2WUk5QpgZRdlChoBmgHSwKMBmZyb3plbpROS1pDAJSI
ZWJoAYwIQmFsYW5jZXOUk5QpgZRdlChLMksUSx5LB4llYmgBjAxBY2NvdW50RW50cnmUk5QpgZRdlChLB4wEZmFyZZSMB3Bvc3Rp
bmeUSv3///9K/P///0sySxRLHollYmgBjAhUcmFuc2ZlcpSTlCmBlF2UKIwEcmlkZZSMB3BlbmRpbmeUjAZwb3N0ZWSUfZQoaAZK
/P///4wEYmFua5RLBHV9lChoBmgHaCJoB3VOQwFklEsHiIlOTowIZGF0ZXRpbWWUjAhkYXRldGltZZSTlEMKB+gBDwAAAAAAAJRo
JYwIdGltZXpvbmWUk5RoJYwJdGltZWRlbHRhlJOUSwBLAEsAh5RSlIWUUpSGlFKUSwhoGH2UaAZLAXOMBGJhY2uUhZSJZWJoAYwL
TmV3VHJhbnNmZXKUk5QoaBh9lChoBkr9////aCJLA3VoGWgeTmgPKU50lIGUaAGMD1RyYW5zZmVyT3V0Y29tZZSTlCiMBG11Y2iU
jAhkZWNsaW5lZJRLB4iMEmluc3VmZmljaWVudF9mdW5kc5RoBowCbm+UdJSBlGWMD2Zsb3RpbGxhLl9ob2xkc5SMCU9wZW5Ib2xk
c5STlCmBlIwQZmxvdGlsbGEuX3ZhbHVlc5SMCE9wZW5Ib2xklJOUKYGUXZQoSwlHP/gAAAAAAABDAWuUSwKGlIWUTmViYX2UjA9v
dGhlcnNfbGVmdF9vdXSUiHNiXZQojBBmbG90aWxsYS5fZXJyb3JzlIwIRGVjbGluZWSUk5RoQIWUUpR9lCiMBnJlYXNvbpRoPowD
a2V5lE6MBm51bWJlcpROjAVzdGF0ZZROjAhyZXBsYXllZJSJjA5zdGVwc19kaWZmZXJlZJSJjA1zdGVwc19za2lwcGVklImMBWNh
dXNllGgOjAdhY2NvdW50lGgGdWJoUowITWlzbWF0Y2iUk5RoQIWUUpR9lChoWIwIbWlzbWF0Y2iUaFlOaFpOaFtOaFyJaF2JaF6J
dWJoUowITm90Rm91bmSUk5RoQIWUUpRoUowHRGFtYWdlZJSTlGhAhZRSlGhSjAVFbmRlZJSTlGhAhZRSlH2UjARpZGxllIlzYmhS
jAdVbmtub3dulJOUaECFlFKUfZQojApyZXF1ZXN0X2lklE6MD2lkZW1wb3RlbmN5X2tleZRDAWmUjAZhbmNob3KUTowFc2NvcGWU
aEx1YmWHlC4=
"""
DEADLINE = datetime.datetime(2024, 1, 15, tzinfo=datetime.timezone.utc)
EXPECTED = [
    Account("ada", "EUR", 2, "open", -5, None, b"Ada", 50, 20, 30, 7, True),
    AccountChange("ada", "EUR", 2, "frozen", None, 90, b"", True),
    Balances(50, 20, 30, 7, False),
    AccountEntry(7, "fare", "posting", -3, -4, 50, 20, 30, False),
    Transfer("ride", "pending", "posted", {"ada": -4, "bank": 4}, {"ada": "EUR", "bank": "EUR"},
             None, b"d", 7, True, False, None, None, DEADLINE, 8, "fare", {"ada": 1}, ("back",),
             False),
    NewTransfer("fare", {"ada": -3, "bank": 3}, "posting", "ride"),
    TransferOutcome("much", "declined", 7, True, "insufficient_funds", "ada", "no"),
]

results, holds, errors = pickle.loads(base64.b64decode(PICKLED))
print(results == EXPECTED, holds, holds.others_left_out)
print(*results, sep="\n")
print([type(error).__name__ for error in errors], errors[0].cause, errors[0].account,
      errors[1].reason, errors[-1].scope)
