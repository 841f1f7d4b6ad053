"""The operator, who runs commands, slips, kills some halfway, and follows advice."""

import collections
import itertools
import pathlib
import random
import shlex
import signal
import textwrap
import time
from collections.abc import Callable

import abandoning
import cluster
import commands
from backups import PATIENCE_S
from crowd import Crowd
from habits import SAME_DIRECTORY, WALKS_AWAY, Habits, typed
from messages import Message, Words
from rules import Broken, Rule
from sites import Pair, Site

KILLED_SHARE = 0.6
# A command dies as it sends one of its first requests, of which it has about so many.
REQUESTS = collections.defaultdict(lambda: 3, {
    "restore": 12, "import": 20, "ledger go-back": 45, "ledger archive": 15, "ledger import": 9,
    "ledger pause": 8, "ledger resume": 6, "ledger drop": 16, "standby switch": 8,
    "standby promote": 10, "admin erase": 10, "ledger discard": 10})
RERUNS_MAX = 8
ADVICE_DEPTH_MAX = 3
USAGE_ERROR, TIMED_OUT = 2, 3


class Operator:
    def __init__(self, pair: Pair, crowd: Crowd, habits: Habits,
                 say: Callable[[str], None]) -> None:
        self.random, self.habits = random.Random(0), habits
        self.has_run: set[str] = set()
        self.counts: collections.Counter[str] = collections.Counter()
        self._pair, self._crowd, self._say = pair, crowd, say
        self._last_was_killed = False  # then its writes may still arrive
        self._paused: set[str] = set()  # on purpose, so it resumes none of them in passing

    def must(self, *words: object, at: Site | None = None) -> Message:
        """As `tries`, for a command that has no reason to refuse."""
        message = self.tries(*words, at=at)
        Rule.ADVICE.require(message.code == 0, f"no advice leads on from here: {message}")
        return message

    def tries(self, *given: object, at: Site | None = None) -> Message:
        """Perhaps slips or kills the command, and then sees it through. It corrects only the slips
        that a refusal names. Returns the last message."""
        words = tuple(map(str, given))
        slips = self.habits.slips(words)
        self.counts["slips"] += len(slips)
        ledger = abandoning.ledger_of(words)
        abandons = self.habits.strikes(WALKS_AWAY) and bool(ledger)
        errands = random.Random(self.habits.random.random())
        message = self._begin(typed(words, slips), at, is_late=abandons)
        if self._last_was_killed:
            if abandons and ledger:
                self._walk_away(ledger, at, errands)
            message = self.once(*message.rerun() or message.words, at=at)
        message = self.follow(message, at)
        while message.code and any(slip.is_named_by(message) for slip in slips):
            slips = [slip for slip in slips if not slip.is_named_by(message)]
            message = self.follow(self.once(*typed(words, slips), at=at), at)
        return message

    def script(self, *steps: tuple[object, ...]) -> list[Message]:
        """With the habit, it goes on after a step that was killed, and repeats the failed steps
        only at the end. Returns the last message of each."""
        if WALKS_AWAY not in self.habits.names:
            return [self.must(*step) for step in steps]
        said = [self._begin(tuple(map(str, step)), None, is_late=True) for step in steps]
        self.counts["abandoned"] += sum(message.was_killed for message in said)
        for _ in range(2):  # a step may be refused until a later one is finished
            said = [self.once(*message.words) if message.code else message for message in said]
        return said

    def _walk_away(self, ledger: str, at: Site | None, draw: random.Random) -> None:
        """It comes back only after a refusal or an alarm, or if nothing is left to tell of."""
        self.counts["abandoned"] += 1
        self._say("    and abandoned")
        errand = () if at else abandoning.choose_errand(draw, self._pair, ledger)
        said = None
        if errand and self._may_run(errand):
            said = self.once(*errand)
        if said and said.code == abandoning.REFUSED:
            advice = said.advice()
        else:
            advice = abandoning.await_alarm(self.once, at or self._pair.primary, ledger)
        for words in filter(self._may_run, advice):
            self._take_advice(words, at, 0)

    def _directory(self) -> pathlib.Path:
        is_lazy = SAME_DIRECTORY in self.habits.names
        return self.habits.directory if is_lazy else self._pair.new_path("saved")

    def _may_run(self, words: Words) -> bool:
        return words[:2] != abandoning.RESUME or self._paused.isdisjoint(words)

    def _begin(self, words: Words, at: Site | None, is_late: bool) -> Message:
        """The first run, which it may kill. Only a late kill leaves something behind."""
        last = REQUESTS[commands.name_of(words)]
        dies = self.random.random() < KILLED_SHARE
        request = self.random.randint(last // 2 if is_late else 1, last)
        number = self.random.choice([signal.SIGKILL, signal.SIGKILL, signal.SIGTERM])
        if is_late and commands.name_of(words) in abandoning.COPIERS:
            return self.once(*words, at=at, number=number, until=abandoning.has_marked(
                at or self._pair.primary, words, self.random))
        if not self.counts["kills"]:  # so that no run goes without
            dies, request, number = True, 1, signal.SIGKILL
        return self.once(*words, at=at, fatal_request=request if dies else 0, number=number)

    def follow(self, message: Message, at: Site | None = None, depth: int = 0) -> Message:
        """Does what a failed command advises. Returns that command's last message."""
        for _ in range(RERUNS_MAX):
            if message.code == 0 or depth == ADVICE_DEPTH_MAX:
                return message
            for words in message.advice():
                answer = self._take_advice(words, at, depth)
                if answer.code == 0 and commands.name_of(words) == commands.name_of(message.words):
                    return answer
            again = message.rerun() or (message.words if message.code == TIMED_OUT else None)
            if not again:
                return message
            message = self.once(*again, at=at)
        raise Broken(Rule.ADVICE, f"the advice goes round in circles: {message}")

    def _take_advice(self, words: Words, at: Site | None, depth: int) -> Message:
        self.counts["advice_taken"] += 1
        answer = self.once(*(self._directory() if word == "DIRECTORY" else word for word in words),
                           at=at)
        if answer.code != USAGE_ERROR:
            return self.follow(answer, at, depth + 1)
        is_only_named = " ".join(words) == commands.name_of(words)
        Rule.ADVICE.require(is_only_named, f"the advice cannot be run: {answer}")
        return answer

    def once(self, *given: object, at: Site | None = None, fatal_request: int = 0,
             number: int = signal.SIGKILL, until: Callable[[], object] | None = None) -> Message:
        """One run. It gets the signal at its `fatal_request`, or as soon as `until` holds."""
        words, site = tuple(map(str, given)), at or self._pair.primary
        self._crowd.raise_failure()
        is_alone = not (at or self._crowd.places_orders or self._last_was_killed)
        before = self._pair.now() if is_alone else 0
        self._say(f"  {site.name}$ flotilla {shlex.join(words)}")
        self.has_run.add(commands.name_of(words))
        self.counts["commands"] += 1
        self.habits.note_moment()
        message = self._execute(words, site, fatal_request, number, until)
        self.habits.note_moment()
        if message.code == 0 and words[:2] == ("ledger", "pause"):
            self._paused.add(words[2])
        if message.code == 0 and words[:2] in (abandoning.RESUME, ("ledger", "drop")):
            self._paused.difference_update(words)
        self.counts["kills"] += self._last_was_killed
        if message.code:
            self._say("    killed" if message.was_killed else
                      f"    exit code {message.code}: {textwrap.shorten(message.text, 300)}")
        Rule.ADVICE.require(message.code >= 0 or message.was_killed, f"a crash: {message}")
        if before and message.says_unchanged():
            self._require_unchanged(site, before, message)
        return message

    def _execute(self, words: Words, site: Site, fatal_request: int, number: int,
                 until: Callable[[], object] | None) -> Message:
        process = cluster.Process(
            f"command-{self.counts['commands']}", site.servers.directory, words,
            wrapper=["env", f"FLOTILLA_ROUTER={site.router.address}",
                     f"FLOTILLA_PLACEMENT={site.placement.address}"])
        requests, signalled = itertools.count(1), []

        def kill() -> bool:
            signalled.append(True)
            child.send_signal(number)
            return True

        def meet_request() -> bool:
            count = next(requests)
            if count <= usual_requests and count % 3 == 1:  # so that orders cross its steps
                self._crowd.hasten(1)
            return count == fatal_request and kill()

        usual_requests = REQUESTS[commands.name_of(words)]
        child = process.launch().child
        for proxy in site.router, site.placement:
            proxy.kills_sender = meet_request
        deadline_s = time.monotonic() + PATIENCE_S
        while until and not signalled and process.running() and time.monotonic() < deadline_s:
            if until():
                kill()
            time.sleep(0.005)
        code = process.wait(3 * PATIENCE_S)
        self._last_was_killed = bool(signalled and code)
        return Message(words, code, process.log())

    def _require_unchanged(self, site: Site, before: int, message: Message) -> None:
        """An expiry meanwhile explains the rows of its own commit, and those that it deletes."""
        old, new = site.rows(at=before), site.rows()
        expiries = {version for key, _, version in new - old if key.endswith(b"/end")}
        written = {key for key, _, version in new - old if version not in expiries}
        deleted = {key for key in {row[0] for row in old} - {row[0] for row in new}
                   if not (expiries and (b"/e:" in key or b"/pending/" in key))}
        Rule.TRUTH.require(not written | deleted,
                           f"{sorted(written | deleted)[:5]} have changed, but {message}")
