"""Draws latencies over the time of a run as an SVG picture."""

import html
import math

WIDTH, HEIGHT = 720, 320
LEFT, RIGHT, TOP, BOTTOM = 56, 704, 56, 276
COLOURS = ["#0072b2", "#e69f00", "#009e73"]  # also distinct with colour blindness

Samples = list[list[float]]  # for each sample, one value for each interval


def text(x: float, y: float, words: str, anchor: str = "middle") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}">{html.escape(words)}</text>'


def line(points: list[tuple[float, float]], colour: str, width: float) -> str:
    path = " ".join(f"{x:.0f},{y:.0f}" for x, y in points)
    return f'<polyline points="{path}" fill="none" stroke="{colour}" stroke-width="{width}"/>'


def draw(title: str, axis: str, interval_s: int, series: dict[str, Samples]) -> str:
    """Returns one line for each sample on a logarithmic scale, so that no sample's stall is lost
    in a median. Values must be positive."""
    samples = [sample for group in series.values() for sample in group]
    values = [value for sample in samples for value in sample]
    lowest = math.floor(math.log10(min(values)))
    highest = math.floor(math.log10(max(values))) + 1
    seconds = interval_s * len(samples[0])

    def x_of(second: float) -> float:
        return LEFT + (RIGHT - LEFT) * second / seconds

    def y_of(value: float) -> float:
        return BOTTOM - (BOTTOM - TOP) * (math.log10(value) - lowest) / (highest - lowest)

    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}" '
        'font-family="sans-serif" font-size="14" fill="#222">',
        f'<rect width="{WIDTH}" height="{HEIGHT}" fill="#fff"/>',
        text(WIDTH / 2, 20, title), text(8, TOP - 14, axis, "start"),
        text((LEFT + RIGHT) / 2, HEIGHT - 6, "Seconds"),
    ]
    for value in (10.0 ** power for power in range(lowest, highest + 1)):
        parts += [line([(LEFT, y_of(value)), (RIGHT, y_of(value))], "#ccc", 1),
                  text(LEFT - 6, y_of(value) + 5, f"{value:g}", "end")]
    parts += [text(x_of(second), BOTTOM + 18, str(second)) for second in range(0, seconds + 1, 10)]
    for index, (name, group) in enumerate(series.items()):
        colour, x = COLOURS[index % len(COLOURS)], RIGHT - 130 * (len(series) - index)
        parts += [line([(x, TOP - 19), (x + 24, TOP - 19)], colour, 3),
                  text(x + 30, TOP - 14, name, "start")]
        parts += [line([(x_of((at + 0.5) * interval_s), y_of(value))
                        for at, value in enumerate(sample)], colour, 1.5) for sample in group]
    return "\n".join([*parts, "</svg>", ""])
