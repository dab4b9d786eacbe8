"""Load and publish the records of campaigns and advertisements, and parse their forms."""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import datetime
from itertools import islice

import msgspec

from coopnode.common.errors import InvalidInputError
from coopnode.common.inputs import parse_date, parse_period_ms
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.image_store import ImageStore
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.promotions import (
    MAX_TITLE_CHARS,
    ContentT,
    PromotionContent,
    PromotionImage,
    SharedPromotion,
    compute_id,
    merge_copies,
)
from coopnode.protocol.limits import STREAM_PUBLIC

PROMOTION = "promotion"
MAX_PROMOTIONS = 100
"""Only this many of a member's records are read, because every home page depends on them."""


def get_today(context: NodeContext) -> str:
    """Return the date in this shop's time zone, as YYYY-MM-DD."""
    return datetime.fromtimestamp(context.env.now_ms() // 1_000, context.config.zone).date().isoformat()


def get_image_path(promotion: SharedPromotion[PromotionContent]) -> str:
    """Return where every site serves the image, or "" if there is none."""
    return f"/promotions/{promotion.id}/image" if promotion.content.image else ""


def load_promotions(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, kind: type[ContentT]
) -> dict[str, SharedPromotion[ContentT]]:
    """Return by ID the promotions of a kind that the members shown on this site publish, latest start first."""

    def load() -> dict[str, SharedPromotion[ContentT]]:
        promotions = merge_copies(_iter_records(tx, context, catalog), kind)
        return dict(sorted(promotions.items(), key=lambda item: (item[1].content.first_day, item[0]), reverse=True))

    return catalog.get_or_compute(f"{PROMOTION}/{kind.__name__}", load)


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


def add_promotion(tx: Transaction, context: NodeContext, content: PromotionContent) -> str:
    """Publish a new promotion and return its ID. Idempotent. Raises InvalidInputError."""
    encoded = msgspec.msgpack.encode(content)
    promotion_id = compute_id(encoded)
    if own_records.get_own_record(tx, context, PROMOTION, promotion_id.encode()) is None:
        publish_copy(tx, context, encoded)
    return promotion_id


def publish_copy(tx: Transaction, context: NodeContext, encoded: bytes, discount_key: bytes = b"") -> None:
    """Publish or replace this member's copy of a promotion. Raises InvalidInputError."""
    key = compute_id(encoded).encode()
    if len(own_records.get_own_records(tx, context, PROMOTION).keys() | {key}) > MAX_PROMOTIONS:
        raise InvalidInputError(
            "You have {limit} campaigns and advertisements. Remove an old one first.", limit=MAX_PROMOTIONS
        )
    record = own_records.omit_empty({"content": encoded, "discount_key": discount_key})
    own_records.publish_records(tx, context, [(PROMOTION, key, record)])


def remove_copy(tx: Transaction, context: NodeContext, promotion_id: str) -> None:
    """Withdraw this member's copy of a promotion."""
    own_records.publish_records(tx, context, [(PROMOTION, promotion_id.encode(), None)])


def parse_content(context: NodeContext, title: str, first_day: str, last_day: str, image: str) -> PromotionContent:
    """Parse user input. Raises InvalidInputError."""
    parse_period_ms(first_day, last_day, context.config.zone, context.env.now_ms())
    return PromotionContent(
        _parse_title(title),
        parse_date(first_day, "first_day").isoformat() if first_day else get_today(context),
        parse_date(last_day, "last_day").isoformat(),
        _parse_image(context, image),
    )


def _parse_title(text: str) -> str:
    """Return a title on one line. Raises InvalidInputError."""
    title = " ".join(text.split())
    if not 1 <= len(title) <= MAX_TITLE_CHARS:
        raise InvalidInputError("Enter a title of up to {limit} characters.", limit=MAX_TITLE_CHARS).for_field("title")
    return title


def _parse_image(context: NodeContext, digest: str) -> PromotionImage | None:
    """Return the uploaded image with a hex hash, or None if that is empty. Raises InvalidInputError."""
    if not digest:
        return None
    if not (re.fullmatch("[0-9a-f]{64}", digest) and ImageStore(context.data_dir.images).get_own_image(digest)):
        raise InvalidInputError("Upload an image.").for_field("file")
    return PromotionImage(context.member_id, bytes.fromhex(digest))
