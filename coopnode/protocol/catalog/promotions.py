"""Promotions: the catalog records of campaigns and advertisements. See protocol/spec/catalog.md, section 1.15.

A promotion's ID is the hash of its content, so nobody can change what others have joined or voted for. Everyone who
takes part publishes a copy, so nobody can take it away from the others either.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from hashlib import sha256
from typing import Annotated, Generic, Literal, NamedTuple, TypeVar

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import replace

MAX_TITLE_CHARS = 100
MAX_TEXT_CHARS = 3_000
CODE_PREFIX_PATTERN = r"\A[A-Z0-9]{1,20}\Z"
URL_PATTERN = r"\Ahttps?://(?=[!-~]{1,401}\Z)[A-Za-z0-9][A-Za-z0-9.:-]*([/?#].*)?\Z"
"""Allows no user name, escape or backslash before the path, which could disguise the host from voters."""
PromotionPhase = Literal["upcoming", "running", "ended"]
_MemberId = Annotated[bytes, Meta(min_length=20, max_length=20)]
_Title = Annotated[str, Meta(min_length=1, max_length=MAX_TITLE_CHARS)]
_Text = Annotated[str, Meta(max_length=MAX_TEXT_CHARS)]
_Day = Annotated[str, Meta(pattern=r"\A[0-9]{4}-[0-9]{2}-[0-9]{2}\Z")]
_DECODING_ERRORS = (ValueError, RecursionError, msgspec.DecodeError)
_CODE_LETTERS = "BCDFGHJKMNPRSTXZ"
"""One for each hex digit. Without vowels and digits, they spell no word or year."""
_DECISION_LINE = re.compile(r"(?P<verb>Show|Stop showing) the promotion (?P<id>[0-9a-f]{32}) on every site\.")
_UNQUOTABLE = re.compile(r"[`\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]")
"""What could end a code span or a line, or reorder it."""


class PromotionImage(Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """An image's hash, and the member whose node has it."""

    member_id: _MemberId
    digest: Annotated[bytes, Meta(min_length=32, max_length=32)]


class PromotionContent(Struct, frozen=True, tag_field="kind"):
    """What all promotions have. Each site reads the days in its own time zone."""

    title: _Title
    first_day: _Day
    last_day: _Day
    image: PromotionImage | None

    def __post_init__(self) -> None:
        """Raise ValueError for a day that does not exist."""
        if not (_is_calendar_day(self.first_day) and _is_calendar_day(self.last_day)):
            raise ValueError("no such day")

    def get_phase(self, today: str) -> PromotionPhase:
        """Return whether *today*, as YYYY-MM-DD, is before, in or after the period."""
        if today > self.last_day:
            return "ended"
        return "upcoming" if today < self.first_day else "running"


class CampaignContent(PromotionContent, frozen=True, tag="campaign"):
    """A joint campaign. It names no offer and no product: each member adds only their own."""

    text: _Text
    code_prefix: Annotated[str, Meta(pattern=CODE_PREFIX_PATTERN)]


class AdvertisementContent(PromotionContent, frozen=True, tag="advertisement"):
    """An advertisement in return for the journal entry with the ID `contribution`."""

    sponsor: Annotated[str, Meta(min_length=1, max_length=200)]
    url: Annotated[str, Meta(pattern=URL_PATTERN)]
    contribution: Annotated[bytes, Meta(min_length=8, max_length=8)]


class _PromotionRecord(Struct, frozen=True):
    content: bytes
    discount_key: bytes = b""


ContentT = TypeVar("ContentT", bound=PromotionContent, covariant=True)


class SharedPromotion(Struct, Generic[ContentT], frozen=True):
    """A promotion with the members who publish it."""

    id: str
    content: ContentT
    encoded: bytes
    """The content as it was hashed, with any fields that this release does not know."""
    publishers: dict[bytes, bytes]
    """By member ID, the key of the member's discount code, which is empty if they make no offer."""


def merge_copies(
    records: Iterable[tuple[bytes, bytes, bytes]], kind: type[ContentT]
) -> dict[str, SharedPromotion[ContentT]]:
    """Return by ID the promotions of a kind in records of (member ID, key, value)."""
    promotions: dict[str, SharedPromotion[ContentT]] = {}
    for member_id, key, value in records:
        if copy := decode_promotion(member_id, key, value, kind):
            earlier = promotions.get(copy.id, copy)
            promotions[copy.id] = replace(copy, publishers=earlier.publishers | copy.publishers)
    return promotions


def decode_promotion(
    member_id: bytes, key: bytes, value: bytes, kind: type[ContentT]
) -> SharedPromotion[ContentT] | None:
    """Return one member's copy of a promotion, or None if it is invalid, altered or of another kind."""
    try:
        record = msgspec.msgpack.decode(value, type=_PromotionRecord)
        content: object = msgspec.msgpack.decode(record.content, type=CampaignContent | AdvertisementContent)
    except _DECODING_ERRORS:
        return None
    if not isinstance(content, kind) or key != compute_id(record.content).encode():
        return None
    return SharedPromotion(key.decode(), content, record.content, {member_id: record.discount_key})


def compute_id(encoded: bytes) -> str:
    return sha256(encoded).hexdigest()[:32]


def get_code(campaign: SharedPromotion[CampaignContent]) -> str:
    """Return a campaign's code. Its ending follows from the ID, so it is not one that some shop uses privately."""
    ending = "".join(_CODE_LETTERS[int(digit, 16)] for digit in campaign.id[:4])
    return f"{campaign.content.code_prefix}-{ending}"


class PromotionDecision(NamedTuple):
    """What the first line of a proposal asks for. It decides nothing without `is_stated_in`."""

    promotion_id: str
    is_shown: bool


def format_approval(promotion: SharedPromotion[PromotionContent]) -> str:
    """Return the only proposal text that approves a promotion. It quotes all of it, so none can be kept from voters."""
    content = promotion.content
    fields = {"Title": content.title, "From": content.first_day, "Until": content.last_day}
    if isinstance(content, CampaignContent):
        fields |= {"Code prefix": content.code_prefix, "Text": content.text}
    if isinstance(content, AdvertisementContent):
        fields |= {"Sponsor": content.sponsor, "Contribution": content.contribution.hex(), "Link": content.url}
    if content.image:
        fields["Image"] = content.image.digest.hex()
    lines = [_quote(label, value) for label, value in fields.items() if value]
    return "\n".join([f"Show the promotion {promotion.id} on every site.", "", *lines])


def format_stop(promotion: SharedPromotion[PromotionContent]) -> str:
    """Return the only proposal text that takes a promotion's approval away."""
    return f"Stop showing the promotion {promotion.id} on every site.\n\n{_quote('Title', promotion.content.title)}"


def is_stated_in(promotion: SharedPromotion[PromotionContent], text: str) -> bool:
    """Return whether a proposal's text is one of the two that approve or stop a promotion."""
    return text.replace("\r\n", "\n") in (format_approval(promotion), format_stop(promotion))


def is_approved(promotion: SharedPromotion[PromotionContent], passed_texts: Iterable[str]) -> bool:
    """Return whether a promotion is approved, given the texts of the passed motions, oldest first."""
    is_shown = False
    for text in passed_texts:
        if is_stated_in(promotion, text):
            is_shown = parse_decision(text) == PromotionDecision(promotion.id, is_shown=True)
    return is_shown


def parse_decision(text: str) -> PromotionDecision | None:
    """Return what a proposal's text asks for, or None if it is not about a promotion."""
    match = _DECISION_LINE.fullmatch(text.partition("\n")[0].rstrip())
    return PromotionDecision(match["id"], match["verb"] == "Show") if match else None


def _quote(label: str, value: str) -> str:
    """Return a line with a value in a code span, where markup cannot hide any of it."""
    return f"{label}: `{_UNQUOTABLE.sub(' ', value)}`"


def _is_calendar_day(text: str) -> bool:
    year, month, day = map(int, text.split("-"))
    is_leap_year = year % 4 == 0 and (year % 100 != 0 or year % 400 == 0)
    month_lengths = (31, 28 + is_leap_year, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31)
    return year >= 1 and 1 <= month <= len(month_lengths) and 1 <= day <= month_lengths[month - 1]
