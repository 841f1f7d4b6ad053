"""The trace of one run of the simulator (tests/sim/trace.h), and questions to it."""

import collections
import json
import math
import subprocess
import sys
import tempfile
import types


class Missing(Exception):
    """The trace lacks an event that a story needs; it may be told from another beginning."""


class Event(types.SimpleNamespace):
    def __getattr__(self, name):
        """A field that this kind of event does not have."""
        return None


def simulate(simulator, scenario, seed, *options):
    """Runs a seed. Returns the line that has the hash over all of its events."""
    command = [simulator, "--scenario", scenario, "--from", str(seed), "--seeds", "1",
               "--seconds", "2", *options]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{done.stderr}tour: this failed, and must be mended first: {' '.join(command)}")
    return done.stderr.splitlines()[-1]


class Trace:
    def __init__(self, simulator, scenario, seed):
        self.scenario, self.seed = scenario, seed
        with tempfile.NamedTemporaryFile("r") as file:
            self.hash = simulate(simulator, scenario, seed, "--trace", file.name)
            events = [json.loads(line, object_hook=lambda fields: Event(**fields)) for line in file]
        self.by_kind = collections.defaultdict(list)
        for event in sorted(events, key=lambda event: event.at_us):
            self.by_kind[event.kind].append(event)

    def all(self, kind, since_us=0, until_us=math.inf, where=lambda event: True, **fields):
        """The events of a kind that began in that time and have those fields, oldest first."""
        return [event for event in self.by_kind[kind] if since_us <= event.at_us <= until_us
                and all(getattr(event, name) == value for name, value in fields.items())
                and where(event)]

    def first(self, *question, **fields):
        return require(self.all(*question, **fields))[0]

    def last(self, *question, **fields):
        return require(self.all(*question, **fields))[-1]

    def reply_to(self, request, **fields):
        return self.first("reply", request.end_us, host=request.to, to=request.host,
                          call=request.call, lost=None, **fields)

    def response_to(self, message, **fields):
        """The Raft message that agrees."""
        return self.first(f"{message.kind}_response", message.end_us, host=message.to,
                          to=message.host, range=message.range, reject=False, lost=None, **fields)


def require(condition):
    if not condition:
        raise Missing
    return condition
