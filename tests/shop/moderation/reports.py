"""A buyer's report, and the steward who handles it."""

from __future__ import annotations

from coopnode.protocol.durations import DAY_MS
from tests.support.members import InMemoryCoop
from tests.support.voting import run_poll

REPORT = {"category": "unsafe", "explanation": "Recalled in May", "name": "Rosa", "good_faith": "1"}


def elect_steward(net: InMemoryCoop) -> None:
    effect = {"kind": "elect", "office": "steward", "term_ms": 999 * DAY_MS, "candidates": ["carl"]}
    run_poll(net, dict.fromkeys(net.members, "carl"), effect=effect)
