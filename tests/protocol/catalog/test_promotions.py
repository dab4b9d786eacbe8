"""The records of campaigns and the decisions about them."""

from __future__ import annotations

from datetime import date
from itertools import product

import pytest

from coopnode.protocol.catalog import promotions
from coopnode.protocol.catalog.promotions import CampaignContent
from coopnode.protocol.encoding import encode

STARTER = b"a" * 20
OTHER = b"b" * 20
WORDING = {"title": "Harvest", "text": "", "image": None}
DAYS = {"first_day": "2027-10-01", "last_day": "2027-10-31"}
CONTENT = encode({**WORDING, **DAYS, "kind": "campaign", "code_prefix": "A"})
KEY = promotions.compute_id(CONTENT).encode()


def read_campaign(*members: bytes) -> promotions.SharedPromotion[CampaignContent]:
    records = [(member, KEY, encode({"content": CONTENT, "discount_key": member})) for member in members]
    (campaign,) = promotions.merge_copies(records, CampaignContent).values()
    return campaign


def test_copies_are_one_campaign_with_one_code() -> None:
    campaign = read_campaign(STARTER, OTHER)
    assert campaign.publishers == {STARTER: STARTER, OTHER: OTHER}
    assert promotions.get_code(campaign) == promotions.get_code(read_campaign(OTHER))


def test_damaged_and_altered_copies_are_absent() -> None:
    records = [(STARTER, KEY, b""), (OTHER, KEY, encode({"content": CONTENT.replace(b"-31", b"-30")}))]
    assert not promotions.merge_copies(records, CampaignContent)


def test_period_includes_both_days() -> None:
    content = read_campaign(OTHER).content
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


def test_only_the_whole_content_approves_and_only_a_stop_ends_it() -> None:
    campaign = read_campaign(OTHER)
    show = promotions.format_approval(campaign)
    stop = promotions.format_stop(campaign)
    misstated = [show.partition("\n")[0], show.replace("Harvest", "Other"), f"Never:\n{show}", f"{show}\nOr not."]
    assert not promotions.is_approved(campaign, misstated)
    assert promotions.is_approved(campaign, [stop, show.replace("\n", "\r\n"), *misstated])
    assert not promotions.is_approved(campaign, [show, stop, *misstated])
    assert promotions.is_approved(campaign, [show, stop.partition("\n")[0], stop.replace("Harvest", "Other")])


def test_advertisement_cannot_leave_its_quotation() -> None:
    image = promotions.PromotionImage(STARTER, bytes(32))
    content = promotions.AdvertisementContent("a`\nb", "2027-10-01", "2027-10-31", image, "Bank", "http://c", bytes(8))
    assert promotions.format_approval(promotions.SharedPromotion("1", content, b"", {})).splitlines()[2:] == [
        "Title: `a  b`",
        "From: `2027-10-01`",
        "Until: `2027-10-31`",
        "Sponsor: `Bank`",
        f"Contribution: `{'0' * 16}`",
        "Link: `http://c`",
        f"Image: `{'0' * 64}`",
    ]
