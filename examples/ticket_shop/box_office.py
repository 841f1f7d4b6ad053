"""The rules of the shop. Every call may be repeated, by any process, and takes effect once.

    shop/free        the number of seats on sale
    shop/order/ID    who ordered how many seats, and the name of their hold
    shop/ticket/ID   "paid" or "refunded"; only the confirmation of the hold creates it

Each seat is on sale, in one open hold, or on one paid ticket."""

import dataclasses
import json
from typing import Literal

import flotilla
from flotilla import add, if_absent, if_equals, insert, put

FREE = "shop/free"

State = Literal["held", "paid", "refunded", "ended"]


class SoldOut(Exception):
    """Too few seats were on sale. That is final for this order's id."""


class OtherOrder(Exception):
    """This order's id was used with another buyer or number of seats. That order stands."""


@dataclasses.dataclass(frozen=True)
class Order:
    id: str
    buyer: str
    seats: int
    hold: str


class BoxOffice:
    def __init__(self, db: flotilla.Client, hold_s: float = 600) -> None:
        self.db, self.hold_s = db, hold_s

    def open(self, seats: int) -> None:
        """Puts the seats on sale, unless an earlier start has done that."""
        try:
            self.db.write(insert(FREE, str(seats)))
        except flotilla.Refused as refusal:
            if refusal.reason != "exists":
                raise

    def free_seats(self) -> int:
        row = self.db.get(FREE)
        return row.number if row else 0

    def reserve(self, order_id: str, buyer: str, seats: int) -> None:
        """Takes seats off sale. They come back by themselves unless the buyer pays in time."""
        key, details = f"shop/order/{order_id}", {"buyer": buyer, "seats": seats}
        try:
            hold = self.db.hold(
                if_absent(key),  # for a repeat so late that the idempotency key is forgotten
                add(FREE, -seats, minimum=0),
                on_confirm=[insert(f"shop/ticket/{order_id}", "paid")], ttl=self.hold_s,
                idempotency_key=key, fingerprint=json.dumps(details)).name
        except flotilla.Refused as refusal:
            if refusal.reason == "bound":
                raise SoldOut from refusal
            if refusal.reason == "mismatch":
                raise OtherOrder from refusal
            if refusal.reason == "guard":
                return
            if refusal.hold is None:
                raise
            hold = f"{refusal.hold % 2**64:016x}"  # it has ended, as the order's page will say
        # A repeat gets the first call's hold. So it writes the same row, also after a crash between
        # these two calls.
        self.db.put(key, json.dumps({**details, "hold": hold}))

    def find(self, order_id: str) -> Order | None:
        row = self.db.get(f"shop/order/{order_id}")
        return Order(order_id, **json.loads(row.value)) if row else None

    def pay(self, order: Order) -> None:
        """Keeps the seats and issues the ticket, atomically. An ended hold stays as it is."""
        try:
            self.db.confirm(order.hold, idempotency_key=f"shop/pay/{order.hold}", same_steps=True)
        except flotilla.Refused as refusal:
            if refusal.reason != "ended":
                raise

    def cancel(self, order: Order) -> None:
        """Puts the seats back on sale, whether they are held or paid for."""
        try:
            self.db.release(order.hold)
        except flotilla.Refused as refusal:
            if refusal.reason != "ended":
                raise
            self._refund(order)

    def _refund(self, order: Order) -> None:
        ticket = f"shop/ticket/{order.id}"
        try:  # the guard lets only one of all repeats through
            self.db.write(if_equals(ticket, "paid"), put(ticket, "refunded"),
                          add(FREE, order.seats))
        except flotilla.Refused as refusal:
            if refusal.reason != "guard":
                raise

    def state(self, order: Order) -> State:
        # The hold comes first. In the other order, a payment between the two reads would look
        # like a hold that has ended without a ticket.
        if self.db.hold_status(order.hold).state == "open":
            return "held"
        ticket = self.db.get(f"shop/ticket/{order.id}")
        if ticket is None:
            return "ended"
        return "paid" if ticket.text == "paid" else "refunded"
