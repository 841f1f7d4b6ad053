#!/usr/bin/python3
"""The wallet from the shell. Amounts have up to 18 decimal places."""

import argparse
import datetime
import json
import re
import sys

import flotilla
from wallet import Event, Wallet, available_key

PLACES = 18


def amount(text: str) -> int:
    """Reads a decimal such as 12.50 as a whole number of the smallest units."""
    parts = re.fullmatch(r"([0-9]+)(?:\.([0-9]+))?", text)
    if parts:
        whole, fraction = parts.groups(default="")
        if len(fraction) <= PLACES:
            return int(whole + fraction.ljust(PLACES, "0"))
    raise argparse.ArgumentTypeError(f"write an amount such as 12.50, not {text!r}")


def show(units: int) -> str:
    """Writes an amount as a decimal, with at least two places."""
    sign = "-" if units < 0 else ""
    whole, fraction = divmod(abs(units), 10**PLACES)
    all_places = str(fraction).zfill(PLACES)
    places = all_places.rstrip("0").ljust(2, "0")
    return f"{sign}{whole}.{places}"


def moment(text: str) -> datetime.datetime:
    """Reads a time such as 2026-12-30T14:05, which is local unless it has a zone."""
    return datetime.datetime.fromisoformat(text).astimezone()


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)

    command = commands.add_parser("open")
    command.add_argument("name")

    for name in "transfer", "authorize":
        command = commands.add_parser(name)
        command.add_argument("payment")
        command.add_argument("payer")
        command.add_argument("payee")
        command.add_argument("amount", type=amount)

    command = commands.add_parser("capture")
    command.add_argument("authorization", type=int)
    command.add_argument("amount", type=amount)

    command = commands.add_parser("void")
    command.add_argument("authorization", type=int)

    command = commands.add_parser("balance")
    command.add_argument("name")
    command.add_argument("--at", type=moment)

    command = commands.add_parser("statement")
    command.add_argument("name")
    command.add_argument("--after", type=moment)
    command.add_argument("--until", type=moment)

    commands.add_parser("relay")
    commands.add_parser("audit")
    return parser.parse_args()


def require_accounts(wallet: Wallet, *names: str) -> None:
    for name in names:
        if not wallet.exists(name):
            sys.exit(f"there is no account {name}; open it first")


def print_entry(entry: flotilla.Entry) -> None:
    line = f"{entry.time:%F %T} {show(entry.delta):>12} {show(entry.sum):>12} {entry.note.decode()}"
    if entry.gap:
        line += " (behind a gap)"
    print(line)


def print_event(event: Event) -> None:
    # The relay removes the event afterwards, so it must not stay in a buffer.
    print(json.dumps(event), flush=True)


def run(wallet: Wallet, given: argparse.Namespace) -> None:
    match given.command:
        case "open":
            if wallet.open(given.name):
                print("opened")
            else:
                print("exists already")
        case "transfer":
            require_accounts(wallet, given.payer, given.payee)
            wallet.transfer(given.payment, given.payer, given.payee, given.amount)
        case "authorize":
            require_accounts(wallet, given.payer, given.payee)
            authorization = wallet.authorize(given.payment, given.payer, given.payee, given.amount)
            print(authorization)
        case "capture":
            wallet.capture(given.authorization, given.amount)
        case "void":
            wallet.void(given.authorization)
        case "balance":
            require_accounts(wallet, given.name)
            available, held = wallet.balance(given.name, given.at)
            print(f"{show(available)} available, {show(held)} held")
        case "statement":
            require_accounts(wallet, given.name)
            for entry in wallet.statement(available_key(given.name), given.after, given.until):
                print_entry(entry)
        case "relay":
            while True:
                delivered = wallet.relay(print_event)
                if delivered == 0:
                    break
        case "audit":
            problems = list(wallet.audit())
            if problems:
                sys.exit("\n".join(problems))


def main() -> None:
    arguments = parse_arguments()
    try:
        with flotilla.Client() as db:
            run(Wallet(db), arguments)
    except flotilla.Unknown as unknown:
        sys.exit(f"{unknown}\nRun the same command again.")
    except (flotilla.Error, ValueError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
