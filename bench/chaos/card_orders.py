"""The orders of cards: adjusted, partly posted, forced and chosen payments."""

import flotilla
from flotilla import Client, Legs
from orders import HOLD_S, LEDGER, SELLER, Order, Outcome, booked, sale


def promo_of(customer: str) -> str:
    """No act forges this account, and nothing is held in it. So its customer knows what it has."""
    return f"{customer}-promo"


def adjustment(id: str, of: str, payer: str, more: int) -> Order:
    def send(db: Client) -> Outcome:
        made = db.ledger(LEDGER).adjust(id, of, sale(payer, more))
        return Outcome(replayed=made.replayed, changed={of: made.legs})
    return Order(id, send)


def extension(id: str, of: str) -> Order:
    def send(db: Client) -> Outcome:
        made = db.ledger(LEDGER).adjust(id, of, expires_in=HOLD_S)
        return Outcome(replayed=made.replayed, extends=of)
    return Order(id, send)


def partial_posting(id: str, of: str, payer: str, amount: int) -> Order:
    def send(db: Client) -> Outcome:
        made = db.ledger(LEDGER).post(id, of, sale(payer, amount), keep_open=True)
        return booked(made, changed={of: sale(payer, -amount)})
    return Order(id, send)


def posting_with_tip(id: str, of: str, legs: Legs) -> Order:
    def send(db: Client) -> Outcome:
        return booked(db.ledger(LEDGER).post(id, of, legs, may_exceed=True), ends=of)
    return Order(id, send, must_move=lambda _: legs)


def forced_transfer(id: str, legs: Legs) -> Order:
    return Order(id, lambda db: booked(db.ledger(LEDGER).transfer(id, legs, forced=True)),
                 must_move=lambda _: legs)


def late_posting(id: str, of: str, legs: Legs) -> Order:
    def send(db: Client) -> Outcome:
        ledger = db.ledger(LEDGER)
        if (found := ledger.look_up(of)) and found.state == "pending":
            raise flotilla.Unknown(f"{of} has not expired yet")
        return booked(ledger.post(id, of, forced=True), ends=of)
    return Order(id, send, must_move=lambda _: legs)


def chargeback(id: str, of: str, legs: Legs) -> Order:
    return Order(id, lambda db: booked(db.ledger(LEDGER).reverse(id, of, forced=True)),
                 must_move=lambda _: legs)


def promo_then_cash(id: str, payer: str, price: int) -> Order:
    promo = promo_of(payer)
    legs: flotilla.NewLegs = {promo: flotilla.up_to(price), payer: flotilla.REST, SELLER: price}

    def must_move(balances: Legs) -> Legs:
        credit = max(0, min(price, balances[promo]))
        return {promo: -credit, payer: credit - price, SELLER: price}
    return Order(id, lambda db: booked(db.ledger(LEDGER).transfer(id, legs)), must_move=must_move)


def sweep(id: str, payee: str) -> Order:
    promo, fee = promo_of(payee), 1
    legs: flotilla.NewLegs = {promo: flotilla.ALL, SELLER: fee, payee: flotilla.REST}

    def must_move(balances: Legs) -> Legs:
        credit = balances[promo]
        return {promo: -credit, SELLER: fee, payee: credit - fee} if credit >= fee else {}
    return Order(id, lambda db: booked(db.ledger(LEDGER).transfer(id, legs)), must_move=must_move)
