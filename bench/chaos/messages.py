"""Reads a command's output as a trusting operator does."""

import dataclasses
import json
import re
import shlex
import signal
from typing import Any

Words = tuple[str, ...]
CONSENTS = {"--force", "--may-damage-ledgers", "--accept-damage", "--leave-out", "drop",
            "--accept-loss", "--take-over", "--ignore-holds", "--replace-primary", "discard",
            "--yes", "--to-last-key"}
AGAIN = re.compile(r"(?i)\b(?:run (?:it|the \w+|the same command|this command)|try|erase) again"
                   r"|\brun the same command")
MORE_FLAGS = re.compile(r" with((?: --[a-z-]+(?: [0-9a-f]*\d[0-9a-f]*\b)?)+)")
UNCHANGED = re.compile(r"(?i)nothing (?:is|was|has been|has) (?:changed|written|deleted|imported)"
                       r"|changed nothing|is unchanged")


@dataclasses.dataclass
class Message:
    words: Words  # of the command
    code: int
    text: str

    def __str__(self) -> str:
        return f"`flotilla {shlex.join(self.words)}` exited with {self.code}:\n{self.text[-2000:]}"

    @property
    def was_killed(self) -> bool:
        return self.code in (-signal.SIGKILL, -signal.SIGTERM)

    @property
    def _prose(self) -> str:
        return " ".join(self.text.split())

    def objects(self) -> list[dict[str, Any]]:
        return [json.loads(line) for line in self.text.splitlines() if line.startswith("{")]

    def names_ledger(self, name: str) -> bool:
        return bool(re.search(rf"\bledger {re.escape(name)}\b", self._prose))

    def says_unchanged(self) -> bool:
        return bool(UNCHANGED.search(self._prose))

    def advice(self) -> list[Words]:
        """The commands in backquotes, except those that consent to a loss."""
        quoted = [tuple(shlex.split(each))
                  for each in re.findall(r"`flotilla ([^`]+)`", self._prose)]
        return [words for words in dict.fromkeys(quoted) if CONSENTS.isdisjoint(words)]

    def rerun(self) -> Words | None:
        """The command, if it is to be run again, with the flags that the message adds."""
        if not (again := AGAIN.search(self._prose)):
            return None
        more = MORE_FLAGS.match(self._prose, again.end())
        words = list(self.words)
        for flag in map(str.split, re.findall(r"--\S+(?: \w+)?", more[1] if more else "")):
            if flag[0] in CONSENTS and flag[0] not in words:
                return None
            at = words.index(flag[0]) if flag[0] in words else len(words)
            words[at:at + len(flag)] = flag
        return tuple(words)
