"""The JSON form of accounts, transfers and entries, as the reference documents it."""

import pathlib
import re

import cluster


def tables_of(page: str) -> dict[str, dict[str, str]]:
    """{heading: {field: type}} of a page, given by its path below docs/."""
    text = pathlib.Path(cluster.ROOT, "docs", page).read_text()
    tables = {}
    for section in text.split("\n## ")[1:]:
        rows = re.findall(r"^\| (`.*?) \| (\S+) \|", section, re.M)
        tables[section.split("\n")[0].strip("`")] = {
            field: kind for fields, kind in rows for field in re.findall("`(.*?)`", fields)}
    return tables


FORMS = {name: fields for name, fields in tables_of("ledger/reference.md").items()
         if name in ("Account", "Change", "Transfer", "Entry", "Total")}
