"""Vectors for campaigns and advertisements (protocol/spec/catalog.md, section 1.15)."""

from __future__ import annotations

from collections.abc import Iterator
from hashlib import sha256
from typing import Any

from coopnode.protocol.encoding import encode
from tests.conformance.vectors.builders import PROBLEMS, Vector, make_bytes, make_member_id, make_vector
from tests.conformance.vectors.messaging import omit_field

ANNA = make_member_id("anna")
BERT = make_member_id("bert")
COMMON = {"title": "Harvest", "first_day": "2027-10-01", "last_day": "2027-10-31", "image": None}
CAMPAIGN = {**COMMON, "kind": "campaign", "text": "Fresh in.", "code_prefix": "HARVEST"}
ADVERTISEMENT = {
    **COMMON,
    "kind": "advertisement",
    "sponsor": "Valley Bank",
    "url": "https://bank.example",
    "contribution": make_bytes("contribution", 8),
}
EDIT = {"title": "Harvest week", "text": "Just in.", "image": [ANNA, make_bytes("poster", 32)]}


def build_promotion_vectors() -> list[Vector]:
    return [*_iter_content_vectors(), *_iter_copy_vectors(), *_iter_decision_vectors()]


def _compute_id(content: object) -> str:
    return sha256(encode(content)).hexdigest()[:32]


def _make_record(member: bytes, content: object, key: str = "", **fields: object) -> list[str]:
    return [member.hex(), key or _compute_id(content), encode({"content": encode(content), **fields}).hex()]


def _make(name: str, description: str, titles: list[Any], *records: list[str]) -> Vector:
    vector = make_vector(name, description, "promotions", records=list(records))
    if [promotion["title"] for promotion in vector["out"]["promotions"].values()] != titles:
        PROBLEMS.append(f"{name}: expected {titles}, got {vector['out']}")
    return vector


def _iter_content_vectors() -> Iterator[Vector]:
    valid: dict[str, dict[str, Any]] = {
        "campaign": CAMPAIGN,
        "longest title and prefix": CAMPAIGN | {"title": "é" * 100, "code_prefix": "A1" * 10},
        "image and no text": CAMPAIGN | {"text": "", "image": EDIT["image"]},
        "text that tries to leave its quotation": CAMPAIGN | {"text": "`\n\n[a](https://b.example)\x85\u202e\u2066"},
        "unknown field": CAMPAIGN | {"color": "red"},
        "advertisement": ADVERTISEMENT,
        "url with a port and @ in its path": ADVERTISEMENT | {"url": "https://social.example:8443/@bank"},
        "longest url": ADVERTISEMENT | {"url": "http://" + "a" * 401},
    }
    invalid = {
        "content that is no map": [],
        "unknown kind": CAMPAIGN | {"kind": "raffle"},
        "empty title": CAMPAIGN | {"title": ""},
        "title too long": CAMPAIGN | {"title": "a" * 101},
        "text too long": CAMPAIGN | {"text": "a" * 3_001},
        "day that does not exist": CAMPAIGN | {"last_day": "2027-02-29"},
        "day without hyphens": CAMPAIGN | {"first_day": "20271001"},
        "no image field": omit_field(CAMPAIGN, "image"),
        "short image hash": CAMPAIGN | {"image": [ANNA, bytes(31)]},
        "image row too long": CAMPAIGN | {"image": [ANNA, bytes(32), 0]},
        "lowercase prefix": CAMPAIGN | {"code_prefix": "a"},
        "prefix too long": CAMPAIGN | {"code_prefix": "A" * 21},
        "empty sponsor": ADVERTISEMENT | {"sponsor": ""},
        "script as url": ADVERTISEMENT | {"url": "javascript:a"},
        "url without a host": ADVERTISEMENT | {"url": "https:///a"},
        "url with a line break": ADVERTISEMENT | {"url": "https://a\n"},
        "url with a user name": ADVERTISEMENT | {"url": "https://bank.example@evil.example/"},
        "url with an escaped host": ADVERTISEMENT | {"url": "https://bank.example%2eevil.example"},
        "url too long": ADVERTISEMENT | {"url": "http://" + "a" * 402},
        "short contribution": ADVERTISEMENT | {"contribution": bytes(7)},
    }
    for name, content in valid.items():
        yield _make(name, "is valid", [content["title"]], _make_record(ANNA, content))
    for name, value in invalid.items():
        yield _make(name, "counts as absent", [], _make_record(ANNA, value))


def _iter_copy_vectors() -> Iterator[Vector]:
    original = ["Harvest"]
    offer = _make_record(BERT, CAMPAIGN, discount_key=make_bytes("discount key", 32))
    altered = _make_record(ANNA, CAMPAIGN | EDIT, _compute_id(CAMPAIGN))

    yield _make("joined", "copies are one promotion", original, _make_record(ANNA, CAMPAIGN), offer)
    yield _make("starter gone", "any copy keeps it", original, offer)
    yield _make("altered copy", "its key is not its hash", original, altered, offer)
    yield _make("unknown field of a copy", "changes nothing", original, _make_record(ANNA, CAMPAIGN, edit=encode(EDIT)))


def _iter_decision_vectors() -> Iterator[Vector]:
    campaign = _compute_id(CAMPAIGN)
    advertisement = _compute_id(ADVERTISEMENT)
    line = "{} the promotion {} on every site.".format
    cases = {
        "show a campaign": (line("Show", campaign) + "\r\nWhy not?", [campaign, True]),
        "stop a campaign": (line("Stop showing", campaign), [campaign, False]),
        "show an advertisement": (line("Show", advertisement), [advertisement, True]),
        "decision on the second line": ("Never:\n" + line("Show", advertisement), None),
        "words after the decision": (line("Show", advertisement) + " Or not.", None),
        "short ID": (line("Show", campaign[:8]), None),
    }
    for name, (text, decision) in cases.items():
        vector = make_vector(name, "is a decision" if decision else "decides nothing", "promotion_decision", text=text)
        if vector["out"]["decision"] != decision:
            PROBLEMS.append(f"{name}: expected {decision}, got {vector['out']}")
        yield vector
