"""Compares a ledger's reports with each other, and with what the clients were told."""

import customers
import flotilla
from orders import LEDGER
from rules import Rule
from world import World

PAGE = 3


def of_one_moment(world: World) -> None:
    """While the clients pay."""
    ledger = world.pair.primary.db.ledger(LEDGER)
    world.crowd.hasten()
    accounts = list(page := ledger.accounts(limit=PAGE))
    while page.cursor:
        accounts += (page := ledger.accounts(limit=PAGE, cursor=page.cursor))
    moment = accounts[0].at
    Rule.TRUTH.require({each.at for each in accounts} == {moment}, f"the pages are {accounts}")
    totals = ledger.trial_balance(customers.NAMES, at=moment).totals
    credits = sum(max(0, each.posted) for each in accounts)
    due = {"debits": credits, "credits": credits, "held": sum(each.held for each in accounts)}
    found = {name: sum(getattr(total, name) for total in totals) for name in due}
    Rule.ONCE.require(found == due, f"the trial balance has {found}, but the accounts {due}")
    for account in ledger.accounts(ids=customers.NAMES, at=moment):
        held = sum(max(0, -(each.remaining or each.legs)[account.id])
                   for each in ledger.pending(account.id, at=moment))
        Rule.ONCE.require(held == account.held, f"pending transfers hold {held} of {account}")
    past_stays(ledger, world.reported)
    world.reported = {account.id: account for account in accounts}


def past_stays(ledger: flotilla.Ledger, reported: dict[str, flotilla.Account]) -> None:
    """The balances of before the last act, unless an archive has made them inexact."""
    moment = max((account.at for account in reported.values()), default=None)
    for again in ledger.accounts(ids=list(reported), at=moment, allow_inexact=True):
        first = reported[again.id]
        is_same = (again.posted, again.held) == (first.posted, first.held)
        Rule.TRUTH.require(is_same or not again.exact, f"{first} has become {again}")


def transfers(world: World) -> None:
    """While the clients only repeat."""
    ledger = world.pair.primary.db.ledger(LEDGER)
    told = {id: legs for _, outcome in world.crowd.told for id, legs in outcome.posted.items()}
    listed = list(listing := ledger.transfers(allow_inexact=True))
    ids = {each.id for each in listed}
    Rule.ONCE.require(len(ids) == len(listed), "the list of transfers has one twice")
    lacking = told.keys() - ids
    if not listing.exact:
        lacking.difference_update(world.archived)
    Rule.ONCE.require(not lacking, f"the list of transfers lacks {sorted(lacking)[:5]}")
    for each in listed:
        Rule.ONCE.require(each.legs == told.get(each.id), f"no client was told of {each}")
    for entry in ledger.statement(customers.NAMES[0], with_transfers=True):
        legs = entry.record.legs if entry.record else None
        Rule.ONCE.require(legs == told.get(entry.transfer or ""), f"{entry} has the legs {legs}")
