"""Promotions: the catalog records of campaigns and advertisements. See protocol/spec/catalog.md, section 1.15.

A promotion's ID is the hash of its content, so nobody can change the dates and code that others have joined. Everyone
who takes part publishes a copy, so nobody can take it away from the others either. The copy of a campaign's starter can
carry an edit of its title, text and image.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from datetime import date, datetime
from hashlib import sha256
from itertools import islice
from typing import Annotated, Generic, Literal, TypeVar

import msgspec
from msgspec import Meta, Struct, structs

from coopnode.common.errors import InvalidInputError
from coopnode.common.inputs import parse_date, parse_period_ms
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.image_store import ImageStore
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.limits import STREAM_PUBLIC

PROMOTION = "promotion"
MAX_PROMOTIONS = 100
"""Only this many of a member's records are read, because every home page depends on them."""
MAX_TITLE_CHARS = 100
MAX_TEXT_CHARS = 3_000
CODE_PREFIX_PATTERN = r"\A[A-Z0-9]{1,20}\Z"
URL_PATTERN = r"\Ahttps?://[A-Za-z0-9][!-~]{0,400}\Z"
PromotionPhase = Literal["upcoming", "running", "ended"]
_MemberId = Annotated[bytes, Meta(min_length=20, max_length=20)]
_Title = Annotated[str, Meta(min_length=1, max_length=MAX_TITLE_CHARS)]
_Text = Annotated[str, Meta(max_length=MAX_TEXT_CHARS)]
_DECODING_ERRORS = (ValueError, RecursionError, msgspec.DecodeError)


class PromotionImage(Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """An image's hash, and the member whose node has it."""

    member_id: _MemberId
    digest: Annotated[bytes, Meta(min_length=32, max_length=32)]


class PromotionContent(Struct, frozen=True, tag_field="kind"):
    """What all promotions have. Each site reads the days in its own time zone."""

    title: _Title
    first_day: date
    last_day: date
    image: PromotionImage | None

    def get_phase(self, context: NodeContext) -> PromotionPhase:
        """Return whether today is before, in or after the period."""
        today = get_today(context)
        if today > self.last_day:
            return "ended"
        return "upcoming" if today < self.first_day else "running"


class CampaignContent(PromotionContent, frozen=True, tag="campaign"):
    """A joint campaign. It names no offer and no product: each member adds only their own."""

    text: _Text
    code_prefix: Annotated[str, Meta(pattern=CODE_PREFIX_PATTERN)]
    starter: _MemberId | None = None
    """Who may edit it."""


class CampaignEdit(Struct, frozen=True):
    """What a starter can replace. No offer depends on it."""

    title: _Title
    text: _Text
    image: PromotionImage | None


class AdvertisementContent(PromotionContent, frozen=True, tag="advertisement"):
    """An advertisement in return for the journal entry with the ID `contribution`."""

    sponsor: Annotated[str, Meta(min_length=1, max_length=200)]
    url: Annotated[str, Meta(pattern=URL_PATTERN)]
    contribution: Annotated[bytes, Meta(min_length=8, max_length=8)]


class _PromotionRecord(Struct, frozen=True):
    content: bytes
    discount_key: bytes = b""
    edit: bytes = b""


ContentT = TypeVar("ContentT", bound=PromotionContent, covariant=True)


@dataclass(frozen=True)
class SharedPromotion(Generic[ContentT]):
    """A promotion with the members who publish it."""

    id: str
    content: ContentT
    encoded: bytes
    """The content as it was hashed, with any fields that this release does not know."""
    publishers: dict[bytes, bytes]
    """By member ID, the key of the member's discount code, which is empty if they make no offer."""
    edit: bytes = b""
    """The encoded `CampaignEdit` that has been applied to `content`, if any."""

    @property
    def version(self) -> str:
        """A hash that changes with each edit."""
        return _compute_id(self.encoded + self.edit)

    @property
    def image_path(self) -> str:
        """Where every site serves the image; empty if there is none."""
        image = self.content.image
        return f"/promotions/{self.id}/image?v={image.digest.hex()[:16]}" if image else ""  # Browsers keep it a year.


def get_today(context: NodeContext) -> date:
    """Return the date in this shop's time zone."""
    return datetime.fromtimestamp(context.env.now_ms() // 1_000, context.config.zone).date()


def load_promotions(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, kind: type[ContentT]
) -> dict[str, SharedPromotion[ContentT]]:
    """Return by ID the promotions of a kind that the members shown on this site publish, latest start first."""

    def load() -> dict[str, SharedPromotion[ContentT]]:
        promotions = merge_copies(_iter_records(tx, context, catalog), kind)
        return dict(sorted(promotions.items(), key=lambda item: (item[1].content.first_day, item[0]), reverse=True))

    return catalog.get_or_compute(f"{PROMOTION}/{kind.__name__}", load)


def merge_copies(
    records: Iterable[tuple[bytes, bytes, bytes]], kind: type[ContentT]
) -> dict[str, SharedPromotion[ContentT]]:
    """Return by ID the promotions of a kind in records of (member ID, key, value)."""
    promotions: dict[str, SharedPromotion[ContentT]] = {}
    for member_id, key, value in records:
        if copy := decode_promotion(member_id, key, value, kind):
            earlier = promotions.get(copy.id, copy)
            shown = copy if copy.edit else earlier
            promotions[copy.id] = replace(shown, publishers=earlier.publishers | copy.publishers)
    return promotions


def _iter_records(
    tx: Transaction, context: NodeContext, catalog: CatalogReader
) -> Iterator[tuple[bytes, bytes, bytes]]:
    authors = tx.catalogs.get_collection_roots(PROMOTION).keys() | {context.member_id}
    for member_id in filter(catalog.visibility.shows_member, authors & set(context.require_state().current)):
        if member_id == context.member_id:
            rows = list(own_records.get_own_records(tx, context, PROMOTION).items())
        else:
            rows = list(islice(tx.catalogs.iter_records(StreamId(member_id, STREAM_PUBLIC), PROMOTION), MAX_PROMOTIONS))
        yield from ((member_id, key, value) for key, value in rows)


def decode_promotion(
    member_id: bytes, key: bytes, value: bytes, kind: type[ContentT]
) -> SharedPromotion[ContentT] | None:
    """Return one member's copy of a promotion, or None if it is invalid, altered or of another kind."""
    try:
        record = msgspec.msgpack.decode(value, type=_PromotionRecord)
        content: object = msgspec.msgpack.decode(record.content, type=CampaignContent | AdvertisementContent)
    except _DECODING_ERRORS:
        return None
    if not isinstance(content, kind) or key != _compute_id(record.content).encode():
        return None
    promotion = SharedPromotion(key.decode(), content, record.content, {member_id: record.discount_key})
    is_starter = isinstance(content, CampaignContent) and content.starter == member_id
    return _apply_edit(promotion, record.edit) if is_starter and record.edit else promotion


def _apply_edit(campaign: SharedPromotion[ContentT], encoded: bytes) -> SharedPromotion[ContentT]:
    try:
        edit = msgspec.msgpack.decode(encoded, type=CampaignEdit)
    except _DECODING_ERRORS:
        return campaign
    return replace(campaign, content=structs.replace(campaign.content, **structs.asdict(edit)), edit=encoded)


def encode_edit(campaign: SharedPromotion[CampaignContent], edit: CampaignEdit) -> bytes:
    """Return an edit for `publish_copy`. It is empty if it restores the original, so a vote for that counts again."""
    original = msgspec.msgpack.decode(campaign.encoded, type=CampaignEdit)
    return b"" if edit == original else msgspec.msgpack.encode(edit)


def _compute_id(encoded: bytes) -> str:
    return sha256(encoded).hexdigest()[:32]


def add_promotion(tx: Transaction, context: NodeContext, content: PromotionContent) -> str:
    """Publish a new promotion and return its ID. Idempotent. Raises InvalidInputError."""
    encoded = msgspec.msgpack.encode(content)
    promotion_id = _compute_id(encoded)
    if own_records.get_own_record(tx, context, PROMOTION, promotion_id.encode()) is None:
        publish_copy(tx, context, encoded)
    return promotion_id


def publish_copy(
    tx: Transaction, context: NodeContext, encoded: bytes, discount_key: bytes = b"", edit: bytes = b""
) -> None:
    """Publish or replace this member's copy of a promotion. Raises InvalidInputError."""
    key = _compute_id(encoded).encode()
    if len(own_records.get_own_records(tx, context, PROMOTION).keys() | {key}) > MAX_PROMOTIONS:
        raise InvalidInputError(
            "You have {limit} campaigns and advertisements. Remove an old one first.", limit=MAX_PROMOTIONS
        )
    record = own_records.omit_empty({"content": encoded, "discount_key": discount_key, "edit": edit})
    own_records.publish_records(tx, context, [(PROMOTION, key, record)])


def remove_copy(tx: Transaction, context: NodeContext, promotion_id: str) -> None:
    """Withdraw this member's copy of a promotion."""
    own_records.publish_records(tx, context, [(PROMOTION, promotion_id.encode(), None)])


def parse_content(context: NodeContext, title: str, first_day: str, last_day: str, image: str) -> PromotionContent:
    """Parse user input. Raises InvalidInputError."""
    parse_period_ms(first_day, last_day, context.config.zone, context.env.now_ms())
    return PromotionContent(
        parse_title(title),
        parse_date(first_day, "first_day") if first_day else get_today(context),
        parse_date(last_day, "last_day"),
        parse_image(context, image),
    )


def parse_title(text: str) -> str:
    """Return a title on one line. Raises InvalidInputError."""
    title = " ".join(text.split())
    if not 1 <= len(title) <= MAX_TITLE_CHARS:
        raise InvalidInputError("Enter a title of up to {limit} characters.", limit=MAX_TITLE_CHARS).for_field("title")
    return title


def parse_image(context: NodeContext, digest: str) -> PromotionImage | None:
    """Return the uploaded image with a hex hash, or None if that is empty. Raises InvalidInputError."""
    if not digest:
        return None
    if not (re.fullmatch("[0-9a-f]{64}", digest) and ImageStore(context.data_dir.images).get_own_image(digest)):
        raise InvalidInputError("Upload an image.").for_field("file")
    return PromotionImage(context.member_id, bytes.fromhex(digest))
