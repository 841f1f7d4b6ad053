"""The shop as a WSGI application.

    GET  /                   the form, which carries the id of a new order
    POST /orders/ID          reserves
    GET  /orders/ID          the reservation or the ticket
    POST /orders/ID/pay
    POST /orders/ID/cancel"""

import logging
import re
import secrets
import urllib.parse
from http import HTTPStatus
from typing import NamedTuple
from wsgiref.types import StartResponse, WSGIEnvironment

import flotilla

import pages
from box_office import BoxOffice, OtherOrder, SoldOut

FORM_BYTES_MAX = 4096


class Response(NamedTuple):
    status: HTTPStatus
    body: str = ""
    location: str = ""


NOT_FOUND = Response(HTTPStatus.NOT_FOUND, pages.notice("Not found", "Please check the address."))
SOLD_OUT = Response(HTTPStatus.CONFLICT, pages.notice("Sold out", "Too few seats were left."))
OTHER_ORDER = Response(HTTPStatus.CONFLICT, pages.notice(
    "Already sent", "This form was sent with other details before. Please start a new order."))
BUSY = Response(HTTPStatus.SERVICE_UNAVAILABLE, pages.notice("One moment", "Please reload."))
BAD_FORM = Response(HTTPStatus.BAD_REQUEST, pages.notice(
    "Please check the form", f"We need your name, and from 1 to {pages.SEATS_MAX} seats."))


class Shop:
    def __init__(self, office: BoxOffice) -> None:
        self.office = office

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> list[bytes]:
        method, path, form = environ["REQUEST_METHOD"], environ["PATH_INFO"], read_form(environ)
        try:
            response = self.route(method, path, form)
        except (flotilla.Unknown, flotilla.Unavailable, flotilla.Conflict) as error:
            # After Unknown, neither "done" nor "failed" would be true. The other two say that one
            # call changed nothing, but an earlier press of the same button may have.
            logging.warning("a %s got no outcome: %s", method, type(error).__name__)
            response = BUSY if method == "GET" else Response(
                HTTPStatus.SERVICE_UNAVAILABLE, pages.ask_again(path, form))
        body = response.body.encode()
        headers = [("Content-Type", "text/html; charset=utf-8"), ("Content-Length", str(len(body))),
                   ("Cache-Control", "no-store")]  # two buyers must never get the same order id
        if response.location:
            headers.append(("Location", response.location))
        start_response(f"{response.status.value} {response.status.phrase}", headers)
        return [body]

    def route(self, method: str, path: str, form: dict[str, str]) -> Response:
        match method, path.split("/")[1:]:
            case "GET", [""]:
                # The id exists before the first write, so that every repeat of the form has it.
                order_id = secrets.token_hex(16)
                return Response(HTTPStatus.OK, pages.front(self.office.free_seats(), order_id))
            case _, ["orders", order_id, *action] if re.fullmatch("[0-9a-f]{32}", order_id):
                if method == "POST" and not action:
                    return self.reserve(order_id, form)
                return self.follow_up(method, order_id, action)
        return NOT_FOUND

    def reserve(self, order_id: str, form: dict[str, str]) -> Response:
        buyer, seats = form.get("buyer", "").strip(), to_number(form.get("seats", ""))
        if not (1 <= len(buyer) <= pages.NAME_LENGTH_MAX and 1 <= seats <= pages.SEATS_MAX):
            return BAD_FORM
        try:
            self.office.reserve(order_id, buyer, seats)
        except SoldOut:
            return SOLD_OUT
        except OtherOrder:
            return OTHER_ORDER
        return see_order(order_id)

    def follow_up(self, method: str, order_id: str, action: list[str]) -> Response:
        order = self.office.find(order_id)
        if order is None:
            return NOT_FOUND
        match method, action:
            case "GET", []:
                return Response(HTTPStatus.OK, pages.order(order, self.office.state(order)))
            case "POST", ["pay"]:
                self.office.pay(order)
                return see_order(order_id)
            case "POST", ["cancel"]:
                self.office.cancel(order)
                return see_order(order_id)
        return NOT_FOUND


def see_order(order_id: str) -> Response:
    return Response(HTTPStatus.SEE_OTHER, location=f"/orders/{order_id}")


def to_number(text: str) -> int:
    """0 for anything but a few digits."""
    return int(text) if re.fullmatch("[0-9]{1,9}", text) else 0


def read_form(environ: WSGIEnvironment) -> dict[str, str]:
    """Empty if the form is too long or was cut off."""
    length = to_number(environ.get("CONTENT_LENGTH", ""))
    body = environ["wsgi.input"].read(min(length, FORM_BYTES_MAX))
    if len(body) != length:
        return {}
    return dict(urllib.parse.parse_qsl(body.decode(errors="replace")))


def create(seats: int = 100, hold_s: float = 600, timeout_s: float = 5) -> Shop:
    """The client finds the cluster in $FLOTILLA_ROUTER. All workers and threads may use it."""
    office = BoxOffice(flotilla.Client(spread=True, timeout=timeout_s), hold_s)
    office.open(seats)
    return Shop(office)
