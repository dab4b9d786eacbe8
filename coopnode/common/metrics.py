"""Metrics in the Prometheus text exposition format.

Each label value creates a time series, so labels must have low cardinality and never identify anyone.
prometheus-client is imported on first use to keep startup fast.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from prometheus_client import Histogram, Metric

CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8"
Labels = Mapping[str, str]


class HistogramMetric:
    """A histogram with fixed bucket bounds."""

    def __init__(self, bounds: Sequence[float]) -> None:
        self._bounds = tuple(bounds)

    def observe(self, value: float) -> None:
        """Record a value."""
        self._histogram.observe(value)

    def add_samples(self, metric: Metric, labels: Labels) -> None:
        """Add the bucket, count and sum samples to `metric`."""
        (collected,) = self._histogram.collect()
        for sample in collected.samples:
            suffix = sample.name.removeprefix(collected.name)
            if suffix != "_created":
                metric.add_sample(metric.name + suffix, {**labels, **sample.labels}, sample.value)

    @cached_property
    def _histogram(self) -> Histogram:
        from prometheus_client import Histogram

        # Not in the global registry, because one process can run several nodes.
        return Histogram("histogram", "", buckets=self._bounds, registry=None)


@dataclass(frozen=True, slots=True)
class MetricFamily:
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
