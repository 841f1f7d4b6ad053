"""The operator's bad habits, and the slips that they make in any command of any act."""

import dataclasses
import pathlib
import random
import time

import commands
from backups import COUNTER_BITS
from messages import Message, Words

ANY_MOMENT, SAME_DIRECTORY, FEW_FLAGS, WALKS_AWAY, TAKES_RISKS = ALL = (
    "any_moment", "same_directory", "few_flags", "walks_away", "takes_risks")
HABIT_SHARE, SLIP_SHARE = 0.65, 0.6  # of the operators; of the commands that offer a chance
RECENT_MOMENTS = 6

MOMENTS = {"ledger go-back": "--to", "restore": "--at", "ledger archive": "--until"}
DIRECTORIES = {"ledger go-back": "--save", "ledger archive": "--to"}
# With their numbers of values. None is a flag whose absence asks for something else, as `--seal`.
OPTIONAL_FLAGS = {
    "restore": {"--at": 1, "--missing-only": 0, "--overwrite": 0},
    "import": {"--key-file": 1},
    "ledger import": {"--outside": 1},
    "ledger pause": {"--deleted": 0},
    "ledger drop": {"--yes": 0},
    "ledger discard": {"--yes": 0},
}


def of_seed(seed: int) -> list[str]:
    draw = random.Random(f"{seed} habits")
    return [habit for habit in ALL if draw.random() < HABIT_SHARE]


@dataclasses.dataclass
class Slip:
    """A flag with another value than the manual's, or a missing one."""

    flag: str
    values: int = 1
    instead: str | None = None

    def made_in(self, words: Words) -> Words:
        at = words.index(self.flag)
        typed = (self.flag, self.instead) if self.instead else ()
        return words[:at] + typed + words[at + 1 + self.values:]

    def is_named_by(self, refusal: Message) -> bool:
        is_moment = self.flag == MOMENTS.get(commands.name_of(refusal.words))
        return self.flag in refusal.text or (is_moment and "moment" in refusal.text)


def typed(words: Words, slips: list[Slip]) -> Words:
    for slip in slips:
        words = slip.made_in(words)
    return words


class Habits:
    def __init__(self, names: list[str], directory: pathlib.Path) -> None:
        self.names = set(names)
        self.random = random.Random(0)
        self.directory = directory  # for everything, at both sites
        self._moments: list[int] = []

    def note_moment(self) -> None:
        self._moments.append(int(time.time() * 1000) << COUNTER_BITS)

    def strikes(self, habit: str) -> bool:
        return self.random.random() < SLIP_SHARE and habit in self.names

    def slips(self, words: Words) -> list[Slip]:
        """At most one for each flag."""
        name = commands.name_of(words)
        slips = {flag: Slip(flag, values) for flag, values in OPTIONAL_FLAGS.get(name, {}).items()
                 if flag in words and self.strikes(FEW_FLAGS)}
        if (flag := MOMENTS.get(name)) and flag in words:
            earlier = self._moment_before(int(words[words.index(flag) + 1]))
            if self.strikes(ANY_MOMENT):
                slips.setdefault(flag, Slip(flag, instead=str(earlier)))
        if (flag := DIRECTORIES.get(name)) and flag in words and SAME_DIRECTORY in self.names:
            slips[flag] = Slip(flag, instead=str(self.directory))
        return list(slips.values())

    def _moment_before(self, right: int) -> int:
        """One at which some command began or ended, so that it lies between two events."""
        earlier = [moment for moment in self._moments if moment < right] or [right]
        among = self.random.choice([earlier, earlier[-RECENT_MOMENTS:]])
        return among[int(self.random.random() * len(among))]
