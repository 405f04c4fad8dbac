"""Draw the plot of the manual. Only this module needs matplotlib, of the dependency group `figures`."""

import io
from collections.abc import Mapping


def bars(series: Mapping[str, Mapping[str, float]], axis: str) -> str:
    """Draw ratios as SVG, with one bar for each series and row. The first series has all rows."""
    from matplotlib import rc_context
    from matplotlib.figure import Figure

    rows = list(next(iter(series.values())))
    figure = Figure(figsize=(8, 1.2 + 0.42 * len(rows)), layout="constrained")
    axes, height = figure.subplots(), 0.8 / len(series)
    for at, (name, ratios) in enumerate(series.items()):
        places = [rows.index(row) + (at + 0.5) * height - 0.4 for row in ratios]
        axes.bar_label(axes.barh(places, list(ratios.values()), height, label=name), fmt="%.1f", padding=3)
    axes.axvline(1, color="gray", linestyle=":", zorder=0)
    axes.set_yticks(range(len(rows)), rows)
    axes.invert_yaxis()
    axes.set_xlabel(axis)
    axes.spines[["top", "right"]].set_visible(False)
    figure.legend(loc="outside upper center", ncols=len(series), frameon=False)
    svg = io.StringIO()
    with rc_context({"svg.fonttype": "none", "svg.hashsalt": "fixed"}):  # text stays text, and ids stay
        figure.savefig(svg, format="svg", metadata={"Date": None})
    return svg.getvalue()
