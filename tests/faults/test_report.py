"""The combined Markdown and JSON report, in which an incomplete run counts only as a partial pass."""

from __future__ import annotations

import io
import json
from pathlib import Path

import pytest

from tests.faults import __main__
from tests.faults.suite import GuaranteeResult, RegisteredSuite, SuiteBudget


def make_suite(*results: GuaranteeResult) -> RegisteredSuite:
    return RegisteredSuite("some", lambda _: list(results), 1)


def crashing_suite(_: SuiteBudget) -> list[GuaranteeResult]:
    raise OSError("no space left")


@pytest.mark.parametrize(
    ("suites", "status", "code"),
    [
        ([make_suite(GuaranteeResult("disks", "0 lost", "0 lost", True))], "held", 0),
        ([make_suite(GuaranteeResult("cuts", "5,000", "469", True, coverage=0.0938))], "held so far, 9.4% tried", 0),
        ([make_suite(GuaranteeResult("cuts", "5,000", "none", True, coverage=0.0))], "not tried", 0),
        ([make_suite(GuaranteeResult("cuts", "0 lost", "3 lost", False, {"lost": 3}, ("cut 7",)))], "NOT HELD", 1),
        ([RegisteredSuite("some", crashing_suite, 1)], "NOT HELD", 1),
    ],
)
def test_report_shows_status_of_each_guarantee(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, suites: list[RegisteredSuite], status: str, code: int
) -> None:
    monkeypatch.setattr(__main__, "SUITES", suites)
    out = io.StringIO()
    assert __main__.main(["--time", "1s", "--out", str(tmp_path / "made")], out) == code
    assert status in out.getvalue()
    report = json.loads((tmp_path / "made" / "report.json").read_text())
    [result] = report["suites"]["some"]["results"]
    assert (result["status"], result["is_held"]) == (status, code == 0)
    markdown = (tmp_path / "made" / "report.md").read_text()
    assert ("**not held**" if code else status) in markdown
    assert all(line in markdown for line in result["failures"])


@pytest.mark.parametrize(("text", "seconds"), [("90s", 90), ("30m", 1800), ("8h", 28_800), ("1.5m", 90), ("7", 7)])
def test_durations_are_parsed_with_units(text: str, seconds: float) -> None:
    assert __main__.parse_duration(text) == seconds
