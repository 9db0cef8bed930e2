"""Delivered mail over time, as an SVG whose colours are legible on light and on dark backgrounds."""

import bisect
import math

from bench_rows import POSTFIX
from internet_result import ROWS, Result, by_row

WIDTH, HEIGHT = 720, 320
LEFT, RIGHT, TOP, BOTTOM = 52, 700, 32, 274
GREY, BLUE, ORANGE = "#768390", "#2f81f7", "#d1700f"
TICK_SECONDS = (1, 2, 5, 10, 20, 30, 60, 120)
TICKS_MAX = 10


def _text(x: float, y: float, text: str, anchor: str = "start", colour: str = GREY) -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" fill="{colour}">{text}</text>'


def _y(fraction: float) -> float:
    return BOTTOM - fraction * (BOTTOM - TOP)


def _axes(span: int, tick: int) -> list[str]:
    parts = [_text((LEFT + RIGHT) / 2, HEIGHT - 8, "Seconds since the start", "middle")]
    for percent in range(0, 101, 25):
        y = _y(percent / 100)
        parts += [f'<path d="M{LEFT} {y}H{RIGHT}" stroke="{GREY}" stroke-opacity="0.3"/>',
                  _text(LEFT - 8, y + 4, f"{percent}%", "end")]
    return parts + [_text(LEFT + second / span * (RIGHT - LEFT), BOTTOM + 18, str(second), "middle")
                    for second in range(0, span + 1, tick)]


def _curve(times: list[float], total: int, end: float, span: int) -> str:
    pixel = span / (RIGHT - LEFT)
    return "M" + " ".join(f"{LEFT + x},{_y(bisect.bisect(times, x * pixel) / total):.1f}"
                          for x in range(0, min(math.ceil(end / pixel) + 1, RIGHT - LEFT) + 1, 2))


def svg(results: list[Result]) -> str:
    """Shows the median runs of the first row and of Postfix, and the first row's bound."""
    medians = [sorted(runs, key=lambda run: run.time_to(95))[len(runs) // 2] for runs in by_row(results).values()]
    first, shown = medians[0], [run for run in medians if run is medians[0] or run.row == POSTFIX]
    longest = max(1, int(max(run.seconds for run in shown)))
    tick = next((one for one in TICK_SECONDS if one * TICKS_MAX >= longest), math.ceil(longest / TICKS_MAX))
    span = math.ceil(longest / tick) * tick
    curves = [(f"Bound: 95% in {first.bound_to(95):.0f} s", GREY, _curve(first.bound, len(first.bound), span, span))]
    for run in shown:
        reached = (f"95% in {run.time_to(95):.0f} s" if math.isfinite(run.time_to(95)) else
                   f"{100 * len(run.arrivals) // len(run.bound)}% in {run.seconds:.0f} s")
        curves.append((f"{ROWS[run.row].title}: {reached}", ORANGE if run.row == POSTFIX else BLUE,
                       _curve(run.arrivals, len(run.bound), run.seconds, span)))
    title = f"Delivered share of {len(first.bound):,} messages to modelled receivers"
    parts = [f"<title>{title}</title>", _text(LEFT, 18, title), *_axes(span, tick)]
    for number, (label, colour, path) in enumerate(curves):
        y, dashes = BOTTOM - 48 + 18 * number, ' stroke-dasharray="5 4"' if colour == GREY else ""
        parts += [f'<path d="{path}M{RIGHT - 24} {y}h24" fill="none" stroke="{colour}" stroke-width="2"{dashes}/>',
                  _text(RIGHT - 32, y + 4, label, "end", colour)]
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{HEIGHT}" '
                      f'viewBox="0 0 {WIDTH} {HEIGHT}" role="img" font-family="sans-serif" font-size="13">',
                      *parts, "</svg>", ""])
