"""What must hold, unless the operator has consented to a loss."""

import enum
from collections.abc import Callable

import cluster
from backups import PATIENCE_S


class Rule(enum.Enum):
    ONCE = "rule 1: what was acknowledged stays, and counts once"
    ADVICE = "rule 2: after exit code 0 the books are sound; after another, the advice leads there"
    ONE_PRIMARY = "rule 3: exactly one cluster serves, or the last message says how to open one"
    TRUTH = 'rule 4: "healthy", "sound", "gone" and "changed nothing" are true'
    CONSENT = "rule 5: a command that would do harm is refused, and names the flag that consents"
    EFFORT = "a run that has tried next to nothing is no pass"

    def require(self, condition: object, otherwise: str) -> None:
        if not condition:
            raise Broken(self, otherwise)

    def eventually(self, what: str, condition: Callable[[], object], poll_s: float = 0.2) -> None:
        """The time-out only ends a run that hangs."""
        try:
            cluster.wait_until(what, condition, PATIENCE_S, poll_s)
        except AssertionError as error:
            raise Broken(self, str(error)) from None


class Broken(Exception):
    def __init__(self, rule: Rule, how: str) -> None:
        super().__init__(f"{rule.value}\n{how}")
        self.rule = rule
