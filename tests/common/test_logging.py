"""Tests that each log record is one line with no secrets or personal data."""

from __future__ import annotations

import json
import logging
import sys

import pytest

from coopnode.common import logging as logging_module

pytestmark = pytest.mark.quick


def make_error_record(text: str) -> logging.LogRecord:
    """Return a log record for an exception caused by user input."""
    record = logging.LogRecord(
        "coopnode.node.runtime.node_runtime", logging.ERROR, __file__, 1, "%s failed", ("it",), None
    )
    try:
        try:
            int(text)
        except ValueError as error:
            raise RuntimeError("it can't be 'so'") from error
    except RuntimeError:
        record.exc_info = sys.exc_info()
    return record


@pytest.mark.parametrize("form", logging_module.LOG_FORMATS)
def test_exception_is_one_line_without_user_input(form: str) -> None:
    line = logging_module.RedactingFormatter(form).format(make_error_record("Gil's Lane\n9"))
    assert line.count("\n") == 0
    assert "ValueError: invalid literal for int() with base 10" in line
    assert "test_logging.py:" in line
    for typed in ("Gil", "Lane", "'so'"):
        assert typed not in line


def test_json_format_has_time_level_and_logger() -> None:
    record = logging.LogRecord(
        "coopnode.node.p2p.messaging", logging.WARNING, __file__, 1, "two\nlines \u202e", (), None
    )
    entry = json.loads(logging_module.RedactingFormatter("json").format(record))
    assert entry.pop("time").endswith("Z")
    assert entry == {"level": "warning", "logger": "coopnode.node.p2p.messaging", "text": "two\nlines \u202e"}


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("linked to http://192.0.2.7:8420", "linked to http://192.0.2.7:8420"),
        ("no answer from 'https://me:pw@chat.example/hooks/T0/B1?x=y'", "no answer from 'https://chat.example/…'"),
        ("GET /at/mill/order/s3cr3t-link/1 failed", "GET /at/mill/order/… failed"),
        ("GET /api/v1/rooms/s3cr3t failed", "GET /api/v1/rooms/… failed"),
        ("mail to Gil <gil@guest.example> bounced", "mail to Gil <…@…> bounced"),
        ("x" * 3_000, "x" * logging_module.MAX_MESSAGE_LENGTH + "…"),
        (
            "/@ " + "x." * 500_000,
            "/@ " + "x." * (logging_module.MAX_MESSAGE_LENGTH // 2 - 2) + "x…",
        ),  # must not take quadratic time
    ],
)
def test_private_urls_and_emails_are_redacted(text: str, expected: str) -> None:
    assert logging_module.redact_text(text) == expected


def test_control_characters_cannot_inject_lines_or_escapes() -> None:
    record = logging.LogRecord("coopnode", logging.INFO, __file__, 1, "name \x1b[2J\n2026 ERROR \u202egnp", (), None)
    assert logging_module.RedactingFormatter("text").format(record).endswith("INFO coopnode: name �[2J 2026 ERROR �gnp")


def test_library_loggers_are_less_verbose(monkeypatch: pytest.MonkeyPatch) -> None:
    root = logging.getLogger()
    ours = logging.getLogger("coopnode")
    for logger in (root, ours):
        monkeypatch.setattr(logger, "level", logger.level)
    monkeypatch.setattr(root, "handlers", [])
    for level, expected in (("debug", (10, 20)), ("info", (20, 30)), ("error", (40, 40))):
        logging_module.configure_logging("text", level)
        assert (ours.level, root.level) == expected
