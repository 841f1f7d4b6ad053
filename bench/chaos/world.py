"""What an act works with, and the list of acts."""

import dataclasses
import itertools
import pathlib
import random
from collections.abc import Callable

import card_orders
import customers
import flotilla
import orders
from crowd import Crowd
from habits import Habits
from late_proxy import Duplicates
from operating import Operator
from sites import FEED, Pair, Site

OLD_BATCHES, BATCH = 12, 10  # for each customer, so that a copy of the ledger takes several writes


def open_accounts(site: Site) -> None:
    """As the shop's program does whenever it starts."""
    promos = map(card_orders.promo_of, customers.NAMES)
    for account in orders.BANK, orders.SELLER, *customers.NAMES, *promos:
        site.db.ledger(orders.LEDGER).open(account, "EUR",
                                           floor=None if account == orders.BANK else 0)


class World:
    def __init__(self, seed: int, directory: pathlib.Path, habits: list[str],
                 say: Callable[[str], None]) -> None:
        self.say = say
        self.random = random.Random(seed)
        self.duplicates = Duplicates(seed)
        self.pair = Pair(directory, self.duplicates)
        self.crowd = Crowd(self.pair.new_client(), seed)
        self.operator = Operator(self.pair, self.crowd, Habits(habits, directory / "usual"), say)
        self.archived: set[str] = set()  # transfers whose entries may have left the statements
        self.reported: dict[str, flotilla.Account] = {}  # by the last audit
        self._numbers = itertools.count(1)

    def start(self) -> None:
        primary = self.pair.primary
        primary.start_empty(self.pair.new_path(primary.name))
        primary.servers.admin("settings", "set", "retention", "1h")
        open_accounts(primary)
        self.pair.run_feed()
        self.pair.set_up_standby()
        for name in customers.NAMES * OLD_BATCHES:
            self.crowd.place(orders.deposits(self.new_id("deposit"), name, BATCH, 1000))
        self.crowd.start()
        self.crowd.work()

    def close(self) -> None:
        self.crowd.stop()
        self.pair.close()

    def new_id(self, kind: str) -> str:
        return f"{kind}-{next(self._numbers)}"

    def replace_feed(self) -> None:
        """docs/backup/feeds.md, "Operating a feed"."""
        self.pair.kill("feed")
        self.operator.tries("feed", "drop", FEED, "--forget", "--yes")
        self.pair.sink = self.pair.new_path("feed")
        self.pair.run_feed()


Play = Callable[[World], None]


@dataclasses.dataclass
class Act:
    play: Play
    commands: set[str]
    weight: int


ACTS: dict[str, Act] = {}


def act(*commands: str, weight: int = 1) -> Callable[[Play], Play]:
    """Registers an act, with the commands that it always runs. `weight` makes it likelier."""
    def register(play: Play) -> Play:
        ACTS[play.__name__] = Act(play, set(commands), weight)
        return play
    return register
