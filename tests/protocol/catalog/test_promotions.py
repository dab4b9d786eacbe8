"""The records of campaigns, their edits, and the decisions about them."""

from __future__ import annotations

from datetime import date
from itertools import product

import pytest

from coopnode.protocol.catalog import promotions
from coopnode.protocol.catalog.promotions import CampaignContent, CampaignEdit, SharedPromotion
from coopnode.protocol.encoding import encode

STARTER = b"a" * 20
OTHER = b"b" * 20
WORDING = {"title": "Harvest", "text": "", "image": None}
DAYS = {"first_day": "2027-10-01", "last_day": "2027-10-31"}
CONTENT = encode({**WORDING, **DAYS, "kind": "campaign", "code_prefix": "A", "starter": STARTER})
KEY = promotions.compute_id(CONTENT).encode()


def read_campaign(edits: dict[bytes, bytes]) -> SharedPromotion[CampaignContent]:
    records = [(member, KEY, encode({"content": CONTENT, "edit": edit})) for member, edit in edits.items()]
    (campaign,) = promotions.merge_copies(records, CampaignContent).values()
    return campaign


def test_only_the_starters_valid_edit_applies() -> None:
    original = read_campaign({STARTER: b"", OTHER: b""})
    edit = promotions.encode_edit(original, CampaignEdit("Fair", "", None))
    assert read_campaign({STARTER: b"damaged", OTHER: edit}) == original
    edited = read_campaign({STARTER: edit, OTHER: b""})
    assert edited.content.title == "Fair"
    assert edited.version != original.version
    assert promotions.get_code(edited) == promotions.get_code(original)
    assert promotions.encode_edit(edited, CampaignEdit("Harvest", "", None)) == b""


def test_damaged_and_altered_copies_are_absent() -> None:
    records = [(STARTER, KEY, b""), (OTHER, KEY, encode({"content": CONTENT.replace(b"-31", b"-30")}))]
    assert not promotions.merge_copies(records, CampaignContent)


def test_period_includes_both_days() -> None:
    content = read_campaign({OTHER: b""}).content
    days = ("2027-09-30", *DAYS.values(), "2027-11-01")
    assert list(map(content.get_phase, days)) == ["upcoming", "running", "running", "ended"]


def test_days_are_those_of_the_calendar() -> None:
    for year, month, day in product((0, 2000, 2027, 2028, 2100), range(14), range(33)):
        text = f"{year:04}-{month:02}-{day:02}"
        try:
            date.fromisoformat(text)
        except ValueError:
            with pytest.raises(ValueError, match="no such day"):
                promotions.PromotionContent("A", text, text, None)
        else:
            promotions.PromotionContent("A", text, text, None)


def test_decision_is_on_the_first_line() -> None:
    path = f"/campaigns/{KEY.decode()}"
    text = promotions.format_decision(path, "Why not?", is_shown=True, version="0" * 32)
    assert promotions.parse_decision(text) == (path, True, "0" * 32)
    assert promotions.parse_decision(f"Never:\n{text}") is None
