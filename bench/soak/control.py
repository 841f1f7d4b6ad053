"""The soak's control, which shows how fast the machine is at the moment.

On a virtual machine the same work can take twice as long from one minute to the next. So the soak
judges its latency against that of plain puts to a second cluster, which is replaced before it ages.
"""

import random
import threading
import time
from typing import Any

import cluster
from client import Client, Tally

PUTS_PER_S = 20
LIFE_S = 100


class Control:
    def __init__(self, kv: Any, services: Any, patience_s: float) -> None:
        self.kv, self.services, self.patience_s = kv, services, patience_s
        self.tally = Tally()

    def run(self, over: threading.Event) -> None:
        while not over.is_set():
            with (cluster.Cluster(nodes=3, ranges=1) as servers,
                  cluster.grpc_channel(servers.router_address) as channel):
                client = Client(self.kv, self.services.KeyValueStub(channel), self.patience_s)
                end_s = time.monotonic() + LIFE_S
                while (time.monotonic() < end_s
                       and not over.wait(random.uniform(0.5, 1.5) / PUTS_PER_S)):
                    self.put(client)
                if ended := [each.name for each in servers.processes() if not each.running()]:
                    raise RuntimeError(f"the control's {ended[0]} has ended by itself")

    def put(self, client: Client) -> None:
        began = time.monotonic()
        answer = client.write(self.kv.Operation(key=b"control", put=b"value"))
        if answer.refusal:
            raise RuntimeError(f"the control has refused a put: {answer.text}")
        self.tally.count("puts", time.monotonic() - began)
