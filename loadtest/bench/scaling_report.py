"""Turns the fleet's figures into tables, and draws the chart of docs/running/scaling.md."""

import textwrap

from report import number, table
from scaling import BACKLOG, SHARE_OF_CORE, Cost, Results

COLORS = ["#2457c5", "#c2410c", "#17703a"]


def tables(results: Results) -> str:
    heading = ["redirects a second", "nodes", "primary's CPU, µs", "write-ahead log, bytes", "Redis' CPU, µs"]
    heading += ["nodes' CPU, µs", "from memory", "clicks late by", "waiting for locks"]
    costs = sorted(results.costs, key=lambda cost: (cost.is_highest, cost.rate > 1_000, cost.nodes))
    plain = [number(results.baseline.primary_us), number(results.baseline.log_bytes)]
    rows = [*map(row, costs), ["a plain row for each click", "", *plain, *[""] * 5]]
    rows.append(["nginx with a `map` and an access log", *[""] * 4, number(results.nginx_us), *[""] * 3])
    counts = sorted(results.limited["IDs"])
    rates = [
        [f"{name} a second", *(f"{rate[nodes]:,.0f} ({rate[nodes] / rate[1]:.1f} ×)" for nodes in counts)]
        for name, rate in results.limited.items()
    ]
    parts = [table(heading, rows)]
    if backlog := results.backlog:
        sentence = (
            f"A backlog of {BACKLOG:,} clicks was counted at {round(backlog.rate, -3):,.0f} a second. Each cost the "
            f"primary {number(backlog.primary_us)} µs and {backlog.log_bytes:.0f} bytes of log in all."
        )
        parts.append(textwrap.fill(sentence, 120))
    parts.append(table([f"nodes with {SHARE_OF_CORE} of a core each", *map(str, counts)], rates))
    return "\n\n".join(parts)


def row(cost: Cost) -> list[str]:
    rate = f"{round(cost.rate, -2):,.0f}" + (" (the most)" if cost.is_highest else "")
    used = map(number, [cost.primary_us, cost.log_bytes, cost.redis_us, cost.nodes_us])
    seen = [f"{cost.from_memory * 100:.0f} %", f"{cost.late_seconds:.0f} s", str(cost.lock_queue)]
    return [rate, str(cost.nodes), *used, *seen]


def chart(results: Results) -> str:
    steady = [cost for cost in results.costs if not cost.is_highest and cost.rate > 1_000]
    costs = {
        "CPU time": {cost.nodes: cost.primary_us for cost in steady},
        "write-ahead log": {cost.nodes: cost.log_bytes for cost in steady},
    }
    return (
        '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 800 330" font-family="sans-serif" font-size="14">\n'
        '<rect width="800" height="330" fill="#fff"/>\n'
        f'{panel(50, "Rate, compared with one node", results.limited)}\n'
        f'{panel(450, "What a redirect costs the primary", costs)}\n</svg>\n'
    )


def panel(left: int, title: str, lines: dict[str, dict[int, float]]) -> str:
    """Each line shows its values as multiples of the value for one node."""

    def x(nodes: int) -> int:
        return left + (nodes - 1) * 44

    def y(ratio: float) -> int:
        return round(280 - ratio * 21)

    shapes = [f'<text x="{left}" y="26" font-weight="bold">{title}</text>']
    for step in (1, 2, 4, 8):
        shapes.append(f'<path d="M{x(1)} {y(step)}H{x(8)}" stroke="#d8dce3"/>')
        shapes.append(f'<text x="{left - 8}" y="{y(step) + 5}" text-anchor="end">{step} ×</text>')
        shapes.append(f'<text x="{x(step)}" y="294" text-anchor="middle">{step}</text>')
    shapes.append(f'<text x="{left + 154}" y="318" text-anchor="middle">nodes</text>')
    for place, ((name, values), color) in enumerate(zip(lines.items(), COLORS)):
        points = " ".join(f"{x(nodes)},{y(value / values[1])}" for nodes, value in sorted(values.items()))
        shapes.append(f'<polyline points="{points}" fill="none" stroke="{color}" stroke-width="2.5"/>')
        shapes.append(f'<text x="{left + 6}" y="{56 + 20 * place}" fill="{color}">— {name}</text>')
    return "\n".join(shapes)
