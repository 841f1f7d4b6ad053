"""The first table of docs/performance.md and its chart, from rows.HEADLINE."""

import html
import pathlib
from collections.abc import Mapping
from typing import Any

import manual
import report
from floors import markdown_table
from rows import HEADLINE, Row

PICTURE = "performance.svg"
COLORS = {"flotilla": "#2f81f7", "postgresql": "#d9822b", "etcd": "#8c959f"}
INK = "#757e89"  # there is no background, and this grey reads on a light page and on a dark one
COLUMNS, PANEL_WIDTH, PANEL_HEIGHT = 2, 400, 116
BAR_LEFT, BAR_WIDTH_MAX, BAR_HEIGHT, BAR_PITCH = 92, 210, 16, 23

Medians = dict[str, float]  # of one row, by system
Panel = tuple[str, Row, Medians]  # the first is the row's title in the chart


def panels_of(rounds: list[Any]) -> list[Panel]:
    """Empty unless every row has the figures of all its systems."""
    panels = []
    for title, row in HEADLINE.items():
        spreads = {system: report.spread(report.figures(row, rounds, system))
                   for system in ("flotilla", *row.peers)}
        if not all(report.is_publishable(spread) for spread in spreads.values()):
            return []
        panels.append((title, row, {system: spread.median for system, spread in spreads.items()}))
    return panels


def amount(row: Row, value: float) -> str:
    return manual.rate(value) if row.what == "per_s" else f"{value:.2f} ms"


def table(panels: list[Panel], machine: Mapping[str, str], settings: Mapping[str, Any]) -> str:
    names = {"flotilla": "Flotilla",
             "postgresql": f"PostgreSQL {machine['PostgreSQL'].partition('.')[0]}",
             "etcd": f"etcd {machine['etcd'].rpartition('.')[0]}"}
    return markdown_table(["Workload", *(names[system] for system in COLORS)], (
        [row.text.format(**settings),
         *(amount(row, medians[system]) if system in medians else "–" for system in COLORS)]
        for _, row, medians in panels))


def text(x: float, y: float, words: str, style: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}"{style}>{html.escape(words)}</text>'


def drawn(panel: Panel) -> list[str]:
    """Bars begin at 0, and each panel has its own scale."""
    title, row, medians = panel
    parts = [text(0, 16, title, ' font-size="15" font-weight="bold"')]
    for place, (system, color) in enumerate(COLORS.items()):
        top = 28 + place * BAR_PITCH
        baseline = top + BAR_HEIGHT - 3
        parts.append(text(0, baseline, report.SYSTEM_NAMES[system]))
        if system not in medians:
            parts.append(text(BAR_LEFT, baseline, "not measured", ' font-style="italic"'))
            continue
        width = BAR_WIDTH_MAX * medians[system] / max(medians.values())
        parts += [f'<rect x="{BAR_LEFT}" y="{top}" width="{width:.1f}" height="{BAR_HEIGHT}" '
                  f'rx="2" fill="{color}"/>',
                  text(BAR_LEFT + width + 6, baseline, amount(row, medians[system]))]
    return parts


def chart(panels: list[Panel]) -> str:
    width, height = COLUMNS * PANEL_WIDTH, -(-len(panels) // COLUMNS) * PANEL_HEIGHT
    lines = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
             f'viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="14" '
             f'fill="{INK}">']
    for number, panel in enumerate(panels):
        down, across = divmod(number, COLUMNS)
        left, top = 8 + across * PANEL_WIDTH, 8 + down * PANEL_HEIGHT
        lines += [f'<g transform="translate({left} {top})">', *drawn(panel), "</g>"]
    return "\n".join([*lines, "</svg>"]) + "\n"


def section(panels: list[Panel], machine: Mapping[str, str], settings: Mapping[str, Any],
            folder: pathlib.Path) -> str:
    """Draws the chart into the folder, and returns the Markdown."""
    (folder / PICTURE).write_text(chart(panels), encoding="utf-8")
    return (f"![Bars for the figures in the table below]({PICTURE})\n\n"
            + table(panels, machine, settings))
