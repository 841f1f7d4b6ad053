#!/usr/bin/python3
"""The wallet from the shell. Amounts have up to 18 decimal places."""

import argparse
import datetime
import json
import re
import sys

import flotilla
from wallet import Wallet, available_key

PLACES = 18


def amount(text: str) -> int:
    parts = re.fullmatch(rf"([0-9]+)(?:\.([0-9]{{1,{PLACES}}}))?", text)
    if not parts:
        raise argparse.ArgumentTypeError(f"write an amount such as 12.50, not {text!r}")
    return int(parts[1] + (parts[2] or "").ljust(PLACES, "0"))


def show(units: int) -> str:
    whole, fraction = divmod(abs(units), 10**PLACES)
    return f"{'-' * (units < 0)}{whole}.{f'{fraction:0{PLACES}}'.rstrip('0'):0<2}"


def moment(text: str) -> datetime.datetime:
    """Such as 2026-12-30T14:05, which is local time unless it has a zone."""
    return datetime.datetime.fromisoformat(text).astimezone()


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    for command, names in {"open": "name", "transfer": "payment payer payee amount",
                           "authorize": "payment payer payee amount",
                           "capture": "authorization amount", "void": "authorization",
                           "balance": "name --at", "statement": "name --after --until",
                           "relay": "", "audit": ""}.items():
        each = commands.add_parser(command)
        for name in names.split():
            each.add_argument(name, type=moment if name.startswith("--") else
                              amount if name == "amount" else
                              int if name == "authorization" else str)
    return parser.parse_args()


def run(wallet: Wallet, given: argparse.Namespace) -> None:
    for role in ("name", "payer", "payee") if given.command != "open" else ():
        if role in given and not wallet.exists(getattr(given, role)):
            sys.exit(f"there is no account {getattr(given, role)}; open it first")
    match given.command:
        case "open":
            print("opened" if wallet.open(given.name) else "exists already")
        case "transfer":
            wallet.transfer(given.payment, given.payer, given.payee, given.amount)
        case "authorize":
            print(wallet.authorize(given.payment, given.payer, given.payee, given.amount))
        case "capture":
            wallet.capture(given.authorization, given.amount)
        case "void":
            wallet.void(given.authorization)
        case "balance":
            available, held = wallet.balance(given.name, given.at)
            print(f"{show(available)} available, {show(held)} held")
        case "statement":
            for entry in wallet.statement(available_key(given.name), given.after, given.until):
                print(f"{entry.time:%F %T} {show(entry.delta):>12} {show(entry.sum):>12}",
                      entry.note.decode(), *["(behind a gap)"] * entry.gap)
        case "relay":
            while wallet.relay(lambda event: print(json.dumps(event), flush=True)):
                continue
        case "audit":
            sys.exit("\n".join(wallet.audit()) or None)


if __name__ == "__main__":
    arguments = parse_arguments()
    try:
        with flotilla.Client() as db:
            run(Wallet(db), arguments)
    except flotilla.Unknown as unknown:
        sys.exit(f"{unknown}\nRun the same command again.")
    except (flotilla.Error, ValueError) as error:
        sys.exit(str(error))
