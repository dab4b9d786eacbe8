"""Metrics in the Prometheus text exposition format.

Each label value creates a time series, so labels must have low cardinality and never identify anyone.
prometheus-client is imported only when metrics are scraped.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import accumulate
from typing import TYPE_CHECKING

from msgspec import Struct

if TYPE_CHECKING:
    from prometheus_client import Metric

CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8"
Labels = Mapping[str, str]


class HistogramMetric:
    """A histogram with fixed bucket bounds."""

    def __init__(self, bounds: Sequence[float]) -> None:
        self._bounds = (*bounds, math.inf)
        self._counts = [0] * len(self._bounds)
        self._sum = 0.0

    def observe(self, value: float) -> None:
        """Record a value."""
        self._counts[bisect_left(self._bounds, value)] += 1
        self._sum += value

    def add_samples(self, metric: Metric, labels: Labels) -> None:
        """Add the bucket, count and sum samples to `metric`."""
        from prometheus_client.utils import floatToGoString

        for bound, count in zip(self._bounds, accumulate(self._counts), strict=True):
            metric.add_sample(f"{metric.name}_bucket", {**labels, "le": floatToGoString(bound)}, count)  # type: ignore[no-untyped-call]
        metric.add_sample(f"{metric.name}_count", dict(labels), sum(self._counts))
        metric.add_sample(f"{metric.name}_sum", dict(labels), self._sum)


class MetricFamily(Struct, frozen=True):
    """All samples of one metric."""

    name: str
    kind: str
    """`gauge`, `counter` or `histogram`."""
    help_text: str
    values: Sequence[tuple[Labels, float | HistogramMetric]]

    def collect(self) -> Iterator[Metric]:
        """Yield the metric, as a prometheus-client collector does."""
        from prometheus_client import Metric

        name = self.name.removesuffix("_total") if self.kind == "counter" else self.name
        metric = Metric(name, self.help_text, self.kind)
        for labels, value in self.values:
            if isinstance(value, HistogramMetric):
                value.add_samples(metric, labels)
            else:
                metric.add_sample(self.name, dict(labels), value)
        yield metric


def render_metrics(families: Iterable[MetricFamily]) -> str:
    """Render metrics in the text format."""
    from prometheus_client import generate_latest

    return b"".join(map(generate_latest, families)).decode()
