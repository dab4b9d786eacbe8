"""Summaries of what buyers saw during outages."""

from __future__ import annotations

from tests.faults.availability import OutageRecord, RequestSample, summarize_outages


def test_summary_reports_worst_of_several_outages() -> None:
    short = OutageRecord(10.0, 12.0, [RequestSample(9.9, 0.2, "disconnected"), RequestSample(10.5, 1.0)])
    long = OutageRecord(
        100.0,
        107.0,
        [RequestSample(101.0, 0.0, "refused"), RequestSample(102.5, 0.5, "refused"), RequestSample(103.0, 4.0)],
    )
    text, values = summarize_outages([short, long])
    assert text == "3 of 5 failed (2 refused, 1 disconnected), the last after 3.0 s; longest wait 4.0 s"
    assert (values["outages"], values["recovery_s"]) == (2, 7.0)


def test_summary_of_outage_without_failed_requests() -> None:
    text, values = summarize_outages([OutageRecord(0.0, 2.0, [RequestSample(0.5, 0.25)])])
    assert text == "all 1 succeeded; longest wait 0.2 s"
    assert values["errors"] == 0
