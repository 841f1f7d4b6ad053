"""Sequence diagrams as SVG: a lane for each party, a row for each step, time downwards."""

import dataclasses
from xml.sax.saxutils import escape

TIMES_PX, HEAD_PX, ROW_PX, FOOT_PX = 64, 78, 32, 40
LANE_PX_MAX, LANES_PX_MAX = 210, 960
LETTER_PX = 7  # about; no font can be measured here

# A picture brings its own background, so it is legible whatever the page around it does.
LIGHT = {"paper": "#ffffff", "box": "#f0f2f5", "rule": "#c4cbd3", "ink": "#1f2328",
         "faint": "#59636e", "client": "#0757ba", "raft": "#146c2e", "oracle": "#7a3fd0",
         "disk": "#8a5a00", "fault": "#c01c28"}
DARK = {"paper": "#0d1117", "box": "#1c232c", "rule": "#414a55", "ink": "#e6edf3",
        "faint": "#9aa4af", "client": "#6cb6ff", "raft": "#6bd97c", "oracle": "#d2a8ff",
        "disk": "#e3b341", "fault": "#ff8a80"}


@dataclasses.dataclass
class Step:
    at_us: int
    source: str
    target: str | None  # None: it happens at the source
    text: str
    colour: str
    dashed: bool = False


class Diagram:
    def __init__(self, title, lanes):
        """`lanes` maps the name of each party to its role, from left to right."""
        self.title, self.lanes, self.steps = title, lanes, []
        self.zero_us = None  # what times are counted from; None: the first step

    def message(self, event, text, colour):
        answers = event.kind in ("reply", "grant", "answer") or event.kind.endswith("_response")
        self.steps.append(Step(event.at_us, event.host, event.to, text, colour, answers))

    def note(self, at_us, lane, text, colour="ink"):
        self.steps.append(Step(at_us, lane, None, text, colour))

    def svg(self, caption):
        """Steps of one instant keep the order in which they were added."""
        steps = sorted(self.steps, key=lambda step: step.at_us)
        zero_us = steps[0].at_us if self.zero_us is None else self.zero_us
        lane_px = min(LANE_PX_MAX, LANES_PX_MAX // len(self.lanes))
        width = TIMES_PX + lane_px * len(self.lanes)
        bottom = HEAD_PX + ROW_PX * len(steps)
        xs = {name: TIMES_PX + lane_px * i + lane_px // 2 for i, name in enumerate(self.lanes)}
        parts = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {bottom + FOOT_PX}" '
                 f'width="{width}" role="img" font-family="sans-serif" font-size="13">',
                 f"<title>{escape(self.title)}</title>",
                 f"<style>{style(LIGHT)}\n@media (prefers-color-scheme:dark){{{style(DARK)}}}</style>",
                 '<rect class="paper" width="100%" height="100%"/>',
                 text_at(TIMES_PX, HEAD_PX - 26, "ms", "faint", "end")]
        for name, role in self.lanes.items():
            parts += lane_at(xs[name], lane_px, bottom, name, role)
        for row, step in enumerate(steps):
            y = HEAD_PX + ROW_PX * row + ROW_PX // 3
            parts.append(text_at(TIMES_PX, y + 4, f"{(step.at_us - zero_us) / 1000:.2f}", "faint", "end"))
            parts += (arrow_at(xs[step.source], xs[step.target], y, step) if step.target
                      else note_at(xs[step.source], y, step))
        parts += [text_at(width // 2, bottom + 24, caption, "faint"), "</svg>", ""]
        return "\n".join(parts)


def style(colours):
    return "".join(f".{name}{{fill:{value}}}.{name}-line{{stroke:{value}}}"
                   for name, value in colours.items())


def text_at(x, y, text, colour, anchor="middle"):
    return f'<text class="{colour}" x="{x}" y="{y}" text-anchor="{anchor}">{escape(text)}</text>'


def box_at(x, y, width, height, classes):
    return (f'<rect class="{classes}" x="{x - width // 2}" y="{y - height // 2}" width="{width}" '
            f'height="{height}" rx="5"/>')


def lane_at(x, width, bottom, name, role):
    return [f'<path class="rule-line" d="M{x} 34V{bottom}"/>',
            box_at(x, 34, width - 20, 44, "box rule-line"),
            f'<g font-weight="bold">{text_at(x, 30, name, "ink")}</g>', text_at(x, 47, role, "faint")]


def note_at(x, y, step):
    return [box_at(x, y - 3, LETTER_PX * len(step.text) + 14, 22, f"box {step.colour}-line"),
            text_at(x, y + 2, step.text, step.colour)]


def arrow_at(x, to_x, y, step):
    """Its text stands above it, near where it begins."""
    way = 1 if to_x > x else -1
    dashes = ' stroke-dasharray="5 4"' if step.dashed else ""
    tip = f'<path class="{step.colour}" d="M{to_x} {y}l{-10 * way} -4v8z"/>'
    width = LETTER_PX * len(step.text)
    return [box_at(x + way * (8 + width // 2), y - 11, width, 16, "paper"),  # hides lanes behind it
            f'<path class="{step.colour}-line" stroke-width="1.5"{dashes} d="M{x} {y}H{to_x - 2 * way}"/>',
            tip, text_at(x + 8 * way, y - 6, step.text, step.colour, "start" if way > 0 else "end")]
