"""A server's metrics, as `flotilla admin metrics` prints them."""

import re

import cluster


def metric(process, name):
    """The value of a counter or a gauge, which the server must have."""
    code, page, error = cluster.run(["admin", "metrics", "--address", f"127.0.0.1:{process.port}",
                                     "--timeout-ms", cluster.PATIENCE_MS])
    assert code == 0, error
    found = re.search(rf"^{name} (\S+)$", page, re.MULTILINE)
    assert found, f"{process.name} has no metric {name}"
    return float(found[1])


class Growth:
    """What a counter gains from now on, summed over the servers. None of them may restart."""

    def __init__(self, name, *processes):
        self.name, self.processes = name, processes
        self.start = self._total()

    def _total(self):
        return sum(metric(process, self.name) for process in self.processes)

    def so_far(self):
        return self._total() - self.start

    def wait(self, least=1):
        """Returns the gain once it is that large: a server may count after it has answered."""
        return cluster.wait_until(f"{self.name} grows by {least}",
                                  lambda: (gain := self.so_far()) >= least and gain, 60)
