"""Tests for terminal output formatting."""

from __future__ import annotations

import io
import json
import sys

import pytest

from coopnode.common.safe_text import sanitize_text
from coopnode.node.cli import output


class FakeTerminal(io.StringIO):
    def isatty(self) -> bool:
        return True


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("plain", "plain"),
        ("Brötchen 🥐 \u05dc\u05d7\u05dd", "Brötchen 🥐 \u05dc\u05d7\u05dd"),
        ("a\x1b[31mred", "a\ufffd[31mred"),
        ("a\x07\x7f\x9b", "a\ufffd\ufffd\ufffd"),
        ("price \u202e02.4", "price \ufffd02.4"),
        ("\u2066x\u2069", "\ufffdx\ufffd"),
        ("one\ntwo\tthree\r", "one two three\ufffd"),
        ("line\u2028para\u2029", "line\ufffdpara\ufffd"),
        ("lone \ud800", "lone \ufffd"),
        ("👩\u200d🌾", "👩\u200d🌾"),
    ],
)
def test_unsafe_characters_are_replaced(text: str, expected: str) -> None:
    assert sanitize_text(text) == expected


def test_newlines_can_be_preserved() -> None:
    assert sanitize_text("one\ntwo\x1b", multiline=True) == "one\ntwo\ufffd"


def test_json_output_is_ascii(capsys: pytest.CaptureFixture[str]) -> None:
    value = {"title": "\u202e\x1b[2J\x7fBrot\u0308"}
    output.print_json(value)
    printed = capsys.readouterr().out
    assert printed.isascii()
    assert all(char.isprintable() or char == "\n" for char in printed)
    assert json.loads(printed) == value


def test_piped_table_uses_plain_columns(capsys: pytest.CaptureFixture[str]) -> None:
    title = "a long title " * 30
    output.print_table(("title", ">stock"), [(title, 12), ("面包", 2.5), (None, "\x1b[1m")])
    lines = capsys.readouterr().out.splitlines()
    assert len(lines) == 4
    assert lines[1].startswith(title)
    assert lines[1].endswith("   12")
    assert "│" not in "".join(lines)
    assert "\x1b" not in "".join(lines)


def test_terminal_table_ignores_markup(monkeypatch: pytest.MonkeyPatch) -> None:
    terminal = FakeTerminal()
    monkeypatch.setattr(sys, "stdout", terminal)
    monkeypatch.setenv("TERM", "dumb")
    output.print_table(("title", ">stock"), [("[red]Ham[/red] [link=x]", 12), ("\x1b]0;title\x07", 1)])
    assert "[red]Ham[/red] [link=x]" in terminal.getvalue()
    assert "\x1b]0" not in terminal.getvalue()


def test_progress_is_drawn_only_on_a_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    terminal = FakeTerminal()
    pipe = io.StringIO()
    for stream in (terminal, pipe):
        monkeypatch.setattr(sys, "stderr", stream)
        with output.show_progress("stock[1].csv", 10) as advance:
            advance(1)
            advance(9)
    assert "stock(1].csv" in terminal.getvalue()
    assert pipe.getvalue() == ""


@pytest.mark.parametrize(
    ("seconds", "expected"), [(None, ""), (0, "0 s"), (59, "59 s"), (60, "1 min"), (7300, "2 h"), (200_000, "2 d")]
)
def test_age_formatting(seconds: int | None, expected: str) -> None:
    assert output.format_age(seconds) == expected
