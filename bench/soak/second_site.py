"""The soak's standby, which follows the continuous backup throughout and takes over at the end."""

import itertools
import threading
import time
from typing import Any

import payments
import standbys
from agents import rows_with_versions
from backups import PATIENCE_S, Backup
from client import CALL_S, Client, say
from ledger_load import LedgerLoad

AUDIT_EVERY_S = 2
LAST_PAYMENTS = 10
LAST_LEDGER_CALLS = 60


class SecondSite:
    """`servers` is a new cluster of one node, and `client` is connected to it."""

    def __init__(self, servers: Any, client: Client, backup: Backup) -> None:
        self.servers, self.client, self.backup = servers, client, backup
        self.standby = standbys.Standby(servers, backup)
        self.follower = self.standby.follower().launch()
        node = servers.nodes[0]
        self.victims = itertools.cycle([[self.follower], [node], [self.follower, node]])
        self.wait_for(1)

    def processes(self) -> list[Any]:
        return [*self.servers.processes(), self.follower]

    def wait_for(self, version: int) -> None:
        self.standby.wait_moment(self.follower, version)

    def audit(self, over: threading.Event) -> None:
        """No read may see half of an increment."""
        reader = Client(self.client.kv, self.client.store, PATIENCE_S, self.client.tally)
        while not over.wait(AUDIT_EVERY_S):
            payments.audit(reader)
            reader.tally.done["audits of the standby"] += 1

    def take_over(self, primary: Any, load: payments.Payments, window_s: float) -> None:
        """After the other loads have ended. The standby must have the primary's rows and versions,
        recognize its last payments, and continue its statements."""
        tally, sent_s = self.client.tally, time.monotonic()
        last = [load.new_payment() for _ in range(LAST_PAYMENTS)]
        paid = [payment for payment in last if load.pay(payment)]
        expected = rows_with_versions(primary)
        say("switching to the standby")
        standbys.switch(primary, self.backup)
        self.standby.promote("--planned")
        if code := self.follower.wait(PATIENCE_S):
            raise RuntimeError(f"the follower has ended with {code}:\n{self.follower.tail()}")
        load.client = self.client
        for payment in paid:
            # Beyond the window of request ids, a repeat would rightly pay again.
            if time.monotonic() + self.client.patience_s + CALL_S < sent_s + window_s:
                load.send(payment)
                tally.done["payments repeated on the standby"] += 1
        tally.compare_rows(rows_with_versions(self.servers), expected)
        tally.done["rows on the standby"] = len(expected)
        for _ in range(LAST_PAYMENTS):
            load.step()
        load.verify()

    def continue_ledger(self, ledger: LedgerLoad) -> None:
        """The promoted standby must recognize the primary's ids, and end its pending transfers."""
        ledger.connect(self.servers)
        for transfer in ledger.told[-LAST_LEDGER_CALLS:]:
            ledger.send_again(transfer)
        for _ in range(LAST_LEDGER_CALLS):
            ledger.step()
        ledger.verify()
