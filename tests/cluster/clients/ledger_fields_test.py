#!/usr/bin/python3
"""Every field and enum value of ledger.proto passes through each of the four clients.

A mock server sees what the programs tests/clients/*/fields send, and changes its answers one field
at a time. clients/generator/README.md says what a new field needs."""

# Takes about 3 s.

import concurrent.futures
import copy
import functools
import itertools
import os
import pathlib
import re
import subprocess
import sys
import unittest

import grpc
from google.protobuf import text_format

import cluster
from go_programs import ROOT, go_program

sys.path.insert(0, str(ROOT / "clients/python"))
from flotilla.v1 import ledger_pb2 as pb  # noqa: E402

# Only the shell calls those that are left out.
METHODS = {method.name: method for method in pb.DESCRIPTOR.services_by_name["Ledger"].methods
           if method.name not in ("ArchiveEntries", "RedactAccount")}

TERMS = "id: 'ada' floor: '-1' ceiling: '2' data: 'note' change_id: 'mine'"
DRAWN = "change_id: 'random'"
PAGE = "limit: 7 cursor: 'here'"
ORDER = "id: 'order' legs { account: 'ada' amount: '-5' } legs { account: 'bob' amount: '5' }"
ALSO = ("guards { key: '0' exists: true } guards { key: '1' exists: true } "
        "operations { key: 'key' put: 'value' }")
# What each call must send. These have no field beyond OLD_FIELDS.
PLAIN_CALLS = {
    "statement": ("AccountStatement",
                  f"account: 'ada' after: 11 until: 12 with_pending: true {PAGE}"),
    "latest": ("AccountStatement", "account: 'ada' newest_first: true"),
    "accounts": ("ListAccounts", f"prefix: 'a' {PAGE}"),
    "pending": ("ListPending", f"account: 'ada' {PAGE}"),
    "open": ("OpenAccount", f"{TERMS} currency: 'EUR' decimals: 3 state: ACCOUNT_STATE_IMPORTING"),
    "account": ("GetAccount", "id: 'ada' at: 11"),
    "update": ("UpdateAccount", TERMS),
    "freeze": ("UpdateAccount", f"id: 'ada' state: ACCOUNT_STATE_FROZEN {DRAWN}"),
    "named_freeze": ("UpdateAccount", "id: 'ada' state: ACCOUNT_STATE_FROZEN change_id: 'mine'"),
    "changes": ("ListChanges", f"account: 'ada' {PAGE}"),
    "unfreeze": ("UpdateAccount", f"id: 'ada' state: ACCOUNT_STATE_OPEN {DRAWN}"),
    "close": ("UpdateAccount", f"id: 'ada' state: ACCOUNT_STATE_CLOSED {DRAWN}"),
    "seal": ("UpdateAccount", f"id: 'ada' seal: true {DRAWN}"),
    "transfer": ("Transfer", f"transfer {{ {ORDER} data: 'note' {ALSO} }}"),
    "look_up": ("GetTransfer", "id: 'order'"),
    "batch": ("TransferBatch", f"transfers {{ {ORDER} }} with_unknown: true"),
    "import": ("ImportTransfers", f"transfers {{ {ORDER} time_ms: 9000 }} dry_run: true"),
    "real_import": ("ImportTransfers", f"transfers {{ {ORDER} time_ms: 9000 }} {DRAWN}"),
    "authorize": ("Transfer",
                  f"transfer {{ {ORDER} kind: TRANSFER_KIND_PENDING timeout_ms: 8000 }}"),
    "post": ("Transfer", "transfer { id: 'order' kind: TRANSFER_KIND_POSTING of: 'first' }"),
    "reverse": ("Transfer", "transfer { id: 'order' kind: TRANSFER_KIND_REVERSAL of: 'first' }"),
    "adjust": ("Transfer",
               f"transfer {{ {ORDER} kind: TRANSFER_KIND_PENDING of: 'first' timeout_ms: 8000 }}"),
    "trial_balance": ("TrialBalance", "prefixes: 'a' prefixes: 'b' at: 11"),
    "transfers": ("ListTransfers", f"after: 11 until: 12 with_pending: true {PAGE}"),
    "void": ("VoidTransfer", f"id: 'order' {DRAWN}"),
}
CHOSEN = ("id: 'order' legs { account: 'promo' amount: '-8' choice: LEG_CHOICE_UP_TO } "
          "legs { account: 'cash' choice: LEG_CHOICE_ALL } "
          "legs { account: 'bob' choice: LEG_CHOICE_REST }")
FLAGGED = ("id: 'order' kind: TRANSFER_KIND_POSTING of: 'first' "
           "forced: true keep_open: true may_exceed: true")
LATER_CALLS = {
    "detailed": ("AccountStatement", "account: 'ada' with_transfers: true"),
    "past_accounts": ("ListAccounts", "prefix: 'a' at: 11"),
    "named_accounts": ("ListAccounts", "ids: 'ada' ids: 'bob' at: 11"),
    "past_pending": ("ListPending", "account: 'ada' at: 11"),
    "choose": ("Transfer", f"transfer {{ {CHOSEN} }}"),
    "force": ("Transfer", f"transfer {{ {ORDER} forced: true }}"),
    "forced_seal": ("UpdateAccount", "id: 'ada' seal: true forced: true change_id: 'mine'"),
    "flagged_post": ("Transfer", f"transfer {{ {FLAGGED} }}"),
    "flagged_batch": ("TransferBatch", f"transfers {{ {FLAGGED} }} with_unknown: true"),
}
CALLS = {**PLAIN_CALLS, **LATER_CALLS}
# Of the types that travel both ways.
ONLY_IN_ANSWERS = {"Leg.currency", "Leg.reversed", "TransferKind.VOID", "TransferKind.EXPIRY",
                   "TransferKind.OPENING"}
ONLY_IN_REQUESTS = {"Leg.choice", "LegChoice.FIXED", "LegChoice.UP_TO", "LegChoice.ALL",
                    "LegChoice.REST"}
# No program gives this, since the clients add up all pages.
ONLY_BY_CLIENTS = {"TrialBalanceRequest.cursor"}
ONLY_BY_THE_SHELL = {"ImportTransfersRequest.draft", "ImportTransfersRequest.begins",
                     "ImportTransfersRequest.completed"}
ONLY_FOR_THE_SHELL = {"TransferBatchResponse.imports"}

# What a client may print before a value, in place of the field's name. Python has legs as dicts.
LABELS = {"text": "", "Decline.index": "key", "Decline.refusal": "reason",
          "TransferRecord.deadline_ms": "deadline", "Leg.account": "legs|remaining",
          "Leg.amount": r"legs\W+5", "Leg.currency": r"currencies\W+5",
          "Leg.reversed": r"reversed\W+5"}
# The result and the transfer's state in the answers that are varied. Some fields need a failure.
SCENES = [(pb.LEDGER_RESULT_DONE, pb.TRANSFER_STATE_POSTED),
          (pb.LEDGER_RESULT_DONE, pb.TRANSFER_STATE_DECLINED),
          (pb.LEDGER_RESULT_DECLINED, pb.TRANSFER_STATE_DECLINED),
          (pb.LEDGER_RESULT_NOT_FOUND, pb.TRANSFER_STATE_POSTED)]


# ---- the proto ----

def is_ours(kind):
    return kind is not None and kind.file.name == pb.DESCRIPTOR.name


def name_of(field):
    return f"{field.containing_type.name}.{field.name}"


@functools.cache
def word_of(field, number):
    prefix = re.sub("(?<=.)([A-Z])", r"_\1", field.enum_type.name).upper()
    return field.enum_type.values_by_number[number].name.removeprefix(f"{prefix}_")


def paths_in(message_type):
    """The chain of fields that leads to each plain field."""
    for field in message_type.fields:
        if is_ours(field.message_type):
            yield from ((field, *rest) for rest in paths_in(field.message_type))
        else:
            yield (field,)


def samples_of(field):
    if is_ours(field.enum_type):
        return [each.number for each in field.enum_type.values if "UNSPECIFIED" not in each.name]
    return {field.TYPE_BOOL: [True, False], field.TYPE_UINT32: [1, 0], field.TYPE_ENUM: [2, 1],
            field.TYPE_STRING: ["7001", "7002"],
            field.TYPE_BYTES: [b"7001", b"7002"]}.get(field.type, [7001, 7002])


@functools.cache
def parts_of(path, value):
    """The fields and the enum value that have passed, if this value has."""
    parts = set(map(name_of, path))
    if is_ours(enum := path[-1].enum_type):
        parts.add(f"{enum.name}.{word_of(path[-1], value)}")
    return frozenset(parts)


def all_parts(message_types):
    return {part for kind in message_types for path in paths_in(kind)
            for value in samples_of(path[-1]) for part in parts_of(path, value)}


# ---- messages ----

def request_of(call):
    method, text = CALLS[call]
    return text_format.Parse(f"ledger: 'shop' {text}",
                             getattr(pb, METHODS[method].input_type.name)())


def parts_in(request):
    for field in request.DESCRIPTOR.fields:
        if is_ours(field.enum_type) and getattr(request, field.name) == 0:
            yield f"{field.enum_type.name}.{word_of(field, 0)}"
    for field, given in request.ListFields():
        for value in given if field.label == field.LABEL_REPEATED else [given]:
            yield from parts_of((field,), value if field.enum_type else None)
            if is_ours(field.message_type):
                yield from parts_in(value)


def usual_value(field, scene):
    chosen = {"result": scene[0], "TransferRecord.state": scene[1], "cursor": "", "posted": "10",
              "cause": pb.Decline.GUARD}
    plain = {field.TYPE_STRING: "5", field.TYPE_BYTES: b"5", field.TYPE_BOOL: True}
    return chosen.get(name_of(field), chosen.get(field.name, plain.get(field.type, 1)))


def answer_of(message_type, scene, path=(), value=None):
    """It has all fields that a server would set, and the one at `path` is `value`."""
    fields = {}
    for field in message_type.fields:
        is_varied = path[:1] == (field,)
        if is_ours(field.message_type):
            one = answer_of(field.message_type, scene, path[1:] if is_varied else (), value)
        else:
            one = value if is_varied else usual_value(field, scene)
        fields[field.name] = [one] if field.label == field.LABEL_REPEATED else one
    # The C client derives the posted amount and the state from other fields, which must agree.
    if path and path[0].name == "posted":
        fields["available"] = str(int(value) - int(fields["held"]))
    if message_type.name == "TransferRecord" and fields["state"] != pb.TRANSFER_STATE_DECLINED:
        del fields["decline"]
        if fields["state"] != pb.TRANSFER_STATE_POSTED:
            del fields["posting"]
    if message_type.name == "TransferBatchResponse":
        fields["results"][0].ClearField("transfer")
    return getattr(pb, message_type.name)(**fields)


def count_of(field, value, printed):
    """How often the value stands behind the field's name, in any language's spelling."""
    forms = [value.decode() if isinstance(value, bytes) else str(value), str(int(value))]
    if field.enum_type:
        forms.append(word_of(field, value))
    label = LABELS.get(name_of(field), LABELS.get(field.name, field.name))
    pattern = rf"\b({field.name}|{label})\W+({'|'.join(forms)})\b"
    return len(re.findall(pattern.replace("_", ""), printed.replace("_", ""), re.IGNORECASE))


class Mock(grpc.GenericRpcHandler):
    """It gives `answer` to every call of the ledger. A client may repeat a slow call, so `requests`
    can also hold those of earlier ones."""

    refuses_forcing = False

    def service(self, details):
        method = METHODS.get(details.method.removeprefix("/flotilla.v1.Ledger/"))

        def serve(encoded, context):
            request = getattr(pb, method.input_type.name).FromString(encoded)
            if self.refuses_forcing and any(each.forced for each in request.transfers):
                context.abort(grpc.StatusCode.INVALID_ARGUMENT, "refused")
            if change_id := getattr(request, "change_id", ""):
                request.change_id = re.sub("^[0-9a-f]{32}$", "random", change_id)
            self.requests.append((method.name, request))
            answer = copy.deepcopy(self.answer)
            if hasattr(answer, "cursor") and answer.cursor == getattr(request, "cursor", None):
                answer.cursor = ""  # the second page is the last
            if method.name == "TransferBatch" and len(request.transfers) > 1:
                answer.results.extend([self.answer.results[0]] * (len(request.transfers) - 1))
            return answer.SerializeToString()

        return method and grpc.unary_unary_rpc_method_handler(serve)


# ---- tests ----

class Table(unittest.TestCase):
    def test_the_calls_use_all_that_a_request_can_have(self):
        self.assertEqual({method for method, _ in CALLS.values()}, set(METHODS))
        used = {part for call in CALLS for part in parts_in(request_of(call))}
        self.assertEqual(all_parts(method.input_type for method in METHODS.values()) - used,
                         ONLY_IN_ANSWERS | ONLY_BY_CLIENTS | ONLY_BY_THE_SHELL,
                         "add these to CALLS, and to the four programs")


class Client:
    lacks = ()  # options

    @classmethod
    def setUpClass(cls):
        cls.mock = Mock()
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(1), [cls.mock])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        cls.addClassCleanup(lambda: server.stop(None).wait())
        plaintext = {name: value for name, value in os.environ.items() if "FLOTILLA" not in name}
        cls.child = cls.enterClassContext(subprocess.Popen(
            [*cls.program(), f"127.0.0.1:{port}"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            encoding="utf-8", env={**plaintext, "PYTHONPATH": str(ROOT / "clients/python")}))

    @classmethod
    def tearDownClass(cls):
        cls.child.stdin.close()
        assert cls.child.wait() == 0

    def ask(self, call, *answer):
        self.mock.answer = answer_of(METHODS[CALLS[call][0]].output_type, *answer)
        return self.make(call)

    def make(self, call):
        """Returns what the program has printed, and the cursors that it has sent."""
        self.mock.requests = []
        print(call, file=self.child.stdin, flush=True)
        printed = self.child.stdout.readline()
        self.assertIn("result=", printed, call)
        return printed + " ".join(f"cursor={sent.cursor}" for _, sent in self.mock.requests
                                  if hasattr(sent, "cursor"))

    def shows(self, call, scene, path, value):
        other = next(each for each in samples_of(path[-1]) if each != value)
        count = count_of(path[-1], value, self.ask(call, scene, path, value))
        return count > 0 and count > count_of(path[-1], value, self.ask(call, scene, path, other))

    def test_every_option_reaches_the_server(self):
        for call, (method, _) in CALLS.items():
            self.assertIn("result=done", self.ask(call, SCENES[0]), call)
            expected = request_of(call)
            sent = [request for name, request in self.mock.requests if name == method]
            for name in set(self.lacks).intersection(expected.DESCRIPTOR.fields_by_name):
                expected.ClearField(name)
            if getattr(expected, "limit", None) == 0:  # the client chooses one
                for request in sent:
                    request.ClearField("limit")
            self.assertIn(expected, sent, call)

    def test_a_batch_whose_later_request_is_refused_is_unknown(self):
        """The last of its 1,001 transfers is forced."""
        self.mock.refuses_forcing = True
        self.addCleanup(setattr, self.mock, "refuses_forcing", False)
        self.mock.answer = answer_of(pb.TransferBatchResponse.DESCRIPTOR, SCENES[0])
        self.assertIn("result=unknown", self.make("long_batch").lower())

    def test_a_trial_balance_adds_up_its_pages(self):
        cursor = pb.TrialBalanceResponse.DESCRIPTOR.fields_by_name["cursor"]
        printed = self.ask("trial_balance", SCENES[0], (cursor,), "second")
        for name, value in {"accounts": 2, "debits": 10, "credits": 10, "held": 10}.items():
            field = pb.LedgerTotal.DESCRIPTOR.fields_by_name[name]
            self.assertEqual(count_of(field, value, printed), 1, printed)

    def test_all_of_an_answer_reaches_the_program(self):
        missing = all_parts(method.output_type for method in METHODS.values()) - ONLY_IN_REQUESTS
        missing -= ONLY_FOR_THE_SHELL
        for call, scene in itertools.product(CALLS, SCENES):
            for path in paths_in(METHODS[CALLS[call][0]].output_type):
                for index, value in enumerate(samples_of(path[-1])):
                    if missing.isdisjoint(parts_of(path, value)):
                        continue
                    if self.shows(call, scene, path, value):
                        missing -= parts_of(path, value)
                    elif index == 0:  # the field needs another call or scene
                        break
        self.assertEqual(missing, set(), "no call hands these to the program")


class C(Client, unittest.TestCase):
    lacks = "limit", "cursor"  # its lists run from their start until the callback ends them

    @staticmethod
    def program():
        return [pathlib.Path(cluster.BIN).parents[1] / "tests/clients/c/fields"]


class Go(Client, unittest.TestCase):
    @staticmethod
    def program():
        return [go_program("tests/clients/go/fields")]


class Node(Client, unittest.TestCase):
    @staticmethod
    def program():
        return ["node", ROOT / "tests/clients/node/fields.mjs"]


class Python(Client, unittest.TestCase):
    @staticmethod
    def program():
        return [sys.executable, "-B", ROOT / "tests/clients/python/fields.py"]


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
