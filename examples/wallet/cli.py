#!/usr/bin/python3
"""The wallet from the shell. `flotilla ledger` shows its balances and statements."""

import argparse
import json
import re
import sys

import flotilla
from wallet import Event, Wallet

PAYMENT = "payment", "payer", "payee", "amount"
# Each is a method of Wallet, with its arguments.
COMMANDS = {"open": ("name",), "transfer": PAYMENT, "purchase": PAYMENT, "authorize": PAYMENT,
            "capture": PAYMENT, "refund": ("refund", "payment"), "relay": ()}


def cents(text: str) -> int:
    parts = re.fullmatch(r"([0-9]+)(?:\.([0-9]{1,2}))?", text)
    if not parts:
        raise argparse.ArgumentTypeError(f"write an amount such as 12.50, not {text!r}")
    euros, fraction = parts.groups(default="")
    return int(euros + fraction.ljust(2, "0"))


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    for name, arguments in COMMANDS.items():
        command = commands.add_parser(name)
        for argument in arguments:
            command.add_argument(argument, type=cents if argument == "amount" else str)
    return parser.parse_args()


def print_event(event: Event) -> None:
    # The relay removes the event afterwards, so it must not stay in a buffer.
    print(json.dumps(event), flush=True)


def run(wallet: Wallet, given: argparse.Namespace) -> None:
    if given.command == "relay":
        while wallet.relay(print_event):
            continue
    else:
        arguments = [getattr(given, name) for name in COMMANDS[given.command]]
        getattr(wallet, given.command)(*arguments)


def main() -> None:
    arguments = parse_arguments()
    try:
        with flotilla.Client() as db:
            run(Wallet(db), arguments)
    except (flotilla.Error, ValueError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
