"""Metrics in the Prometheus text exposition format.

Each label value creates a time series, so labels must have low cardinality and never identify anyone.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8"
Labels = Mapping[str, str]


class HistogramMetric:
    """A histogram with fixed bucket bounds."""

    def __init__(self, bounds: Sequence[float]) -> None:
        self._bounds = tuple(bounds)
        self._counts = [0] * (len(self._bounds) + 1)
        self._sum = 0.0

    def observe(self, value: float) -> None:
        """Record a value."""
        self._counts[bisect_left(self._bounds, value)] += 1
        self._sum += value

    def render_lines(self, name: str, labels: Labels) -> Iterator[str]:
        """Yield the bucket, sum and count lines."""
        total = 0
        for bound, count in zip((*map(_format_number, self._bounds), "+Inf"), tuple(self._counts), strict=True):
            total += count
            yield _format_sample(f"{name}_bucket", {**labels, "le": bound}, total)
        yield _format_sample(f"{name}_sum", labels, self._sum)
        yield _format_sample(f"{name}_count", labels, total)


@dataclass(frozen=True, slots=True)
class MetricFamily:
    """All samples of one metric."""

    name: str
    kind: str
    """`gauge`, `counter` or `histogram`."""
    help_text: str
    values: Sequence[tuple[Labels, float | HistogramMetric]]


def render_metrics(families: Iterable[MetricFamily]) -> str:
    """Render metrics in the text format."""
    lines: list[str] = []
    for family in families:
        lines += [f"# HELP {family.name} {_escape(family.help_text)}", f"# TYPE {family.name} {family.kind}"]
        for labels, value in family.values:
            lines += (
                value.render_lines(family.name, labels)
                if isinstance(value, HistogramMetric)
                else [_format_sample(family.name, labels, value)]
            )
    return "\n".join(lines) + "\n"


def _format_sample(name: str, labels: Labels, value: float) -> str:
    label_text = ",".join(f'{label}="{_escape(text, quotes=True)}"' for label, text in labels.items())
    return f"{name}{{{label_text}}} {_format_number(value)}" if label_text else f"{name} {_format_number(value)}"


def _format_number(value: float) -> str:
    return str(int(value)) if value == int(value) else repr(float(value))


def _escape(text: str, *, quotes: bool = False) -> str:
    text = text.replace("\\", r"\\").replace("\n", r"\n")
    return text.replace('"', r"\"") if quotes else text
