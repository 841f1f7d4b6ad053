"""What the buyer sees. `fill` escapes all values, except for pieces that it has made itself."""

import html
from collections.abc import Mapping

from box_office import Order, State

SEATS_MAX = 6
NAME_LENGTH_MAX = 60


class Html(str):
    """Text that is safe to send."""


def fill(template: str, **values: object) -> Html:
    return Html(template.format_map({
        name: value if isinstance(value, Html) else html.escape(str(value))
        for name, value in values.items()}))


def page(title: str, content: Html) -> Html:
    return fill("""<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width">
<title>{title}</title>
<style>
  body {{ font: 1.1rem/1.6 system-ui; max-width: 32rem; margin: 3rem auto; padding: 0 1rem }}
  input, button {{ font: inherit; margin: .3rem 0 }}
</style>
<h1>{title}</h1>
{content}
<p><a href="/">Box office</a>
""", title=title, content=content)


def button(label: str, path: str, fields: Mapping[str, str] | None = None) -> Html:
    hidden = Html("".join(
        fill('<input type="hidden" name="{name}" value="{value}">', name=name, value=value)
        for name, value in (fields or {}).items()))
    return fill('<form method="post" action="{path}">{hidden}<button>{label}</button></form>',
                path=path, hidden=hidden, label=label)


def front(free: int, order_id: str) -> Html:
    return page("Tonight at Harbor Point", fill("""<p>Seats on sale: {free}
<form method="post" action="/orders/{id}">
  <label>Name <input name="buyer" required maxlength="{length}"></label><br>
  <label>Seats <input name="seats" type="number" value="1" min="1" max="{most}"></label><br>
  <button>Reserve</button>
</form>""", free=free, id=order_id, length=NAME_LENGTH_MAX, most=SEATS_MAX))


def order(order: Order, state: State) -> Html:
    pay = button("Pay", f"/orders/{order.id}/pay")
    cancel = button("Cancel", f"/orders/{order.id}/cancel")
    title, text, buttons = {
        "held": ("Reserved", "Pay soon, or the seats go back on sale.", pay + cancel),
        "paid": ("Your ticket", "Keep this page's address, and show it at the door.", cancel),
        "refunded": ("Refunded", "This ticket is no longer valid.", ""),
        "ended": ("Not bought", "The reservation was cancelled, or its time ran out.", ""),
    }[state]
    return page(title, fill("<p>Name: {buyer}<br>Seats: {seats}<p>{text}</p>{buttons}",
                            buyer=order.buyer, seats=order.seats, text=text, buttons=Html(buttons)))


def ask_again(path: str, fields: Mapping[str, str]) -> Html:
    return page("We do not know yet", fill(
        "<p>Your request may have gone through. Please do not start a new order, but press this "
        "button. However often you press it, your request counts once.</p>{again}",
        again=button("Find out", path, fields)))


def notice(title: str, text: str) -> Html:
    return page(title, fill("<p>{text}", text=text))
