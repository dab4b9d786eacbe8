"""Limits on what strangers can do with the login form."""

from __future__ import annotations

import sys
import unicodedata
from contextlib import suppress

from coopnode.common.errors import NodeError
from coopnode.shop.users.login_throttle import LoginThrottle
from coopnode.shop.users.users import normalize_username


def test_all_strangers_together_guess_100_passwords_an_hour() -> None:
    throttle = LoginThrottle()
    guess_count = 0
    for number in range(1, 200):
        with suppress(NodeError):
            throttle.begin_attempt(f"{number}.0.0.1", 0)
            guess_count += 1
    assert guess_count == 100
    throttle.begin_attempt("a known browser", 0)
    throttle.begin_attempt("200.0.0.1", 3_600_000)


def test_runs_of_every_combining_mark_are_cut() -> None:
    chars = map(chr, range(sys.maxunicode + 1))
    marks = "".join(char for char in chars if unicodedata.combining(unicodedata.normalize("NFKD", char)[0]))
    assert len(normalize_username("a" + 10 * marks)) < 40
