"""Tests for the Prometheus text format."""

from __future__ import annotations

import pytest

from coopnode.common.metrics import HistogramMetric, MetricFamily, render_metrics

pytestmark = pytest.mark.quick


def test_series_renders_help_type_and_escaped_values() -> None:
    samples = [({"kind": "search", "status": "200"}, 3), ({"kind": 'a "b"\\\n', "status": ""}, 0.25)]
    assert render_metrics([MetricFamily("asked_total", "counter", "How \\ often\nasked.", samples)]) == (
        "# HELP asked_total How \\\\ often\\nasked.\n"
        "# TYPE asked_total counter\n"
        'asked_total{kind="search",status="200"} 3.0\n'
        'asked_total{kind="a \\"b\\"\\\\\\n",status=""} 0.25\n'
    )


def test_histogram_buckets_are_cumulative() -> None:
    histogram = HistogramMetric((0.5, 1, 10))
    for value in (0.25, 0.5, 2, 100):
        histogram.observe(value)
    assert render_metrics([MetricFamily("lag", "histogram", "Lag.", [({"kind": "x"}, histogram)])]).splitlines()[
        2:
    ] == [
        'lag_bucket{kind="x",le="0.5"} 2.0',
        'lag_bucket{kind="x",le="1.0"} 2.0',
        'lag_bucket{kind="x",le="10.0"} 3.0',
        'lag_bucket{kind="x",le="+Inf"} 4.0',
        'lag_count{kind="x"} 4.0',
        'lag_sum{kind="x"} 102.75',
    ]
