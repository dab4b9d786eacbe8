"""RPC operations for managing this member's storefronts."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from coopnode.catalog import publication_status
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.schemas import Json
from coopnode.common.text import slugify
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import SECTION, STOREFRONT
from coopnode.storage import Transaction

_HEX_COLOR = re.compile(r"#?([0-9a-fA-F]{6})")


def set_storefront(
    tx: Transaction,
    context: NodeContext,
    *,
    name: str,
    text: str | None = None,
    key: str = "",
    color: str | None = None,
    logo: bytes | None = None,
) -> tuple[Json, PostCommit]:
    """Create a storefront or update the one with URL slug *key*, which defaults to the slugified name.

    *color* is written as #12654a and *logo* is the SHA-256 of a stored image. None leaves a field unchanged; an empty
    value clears it.
    """
    slug = key.strip() or slugify(name)
    if not slug or slug != slugify(slug):
        raise InvalidInputError(
            "The storefront name must contain letters or digits, because its URL is derived from it."
        )
    existing = own_records.get_own_record(tx, context, STOREFRONT, slug.encode())
    record: dict[str, Any] = {} if existing is None else records.decode_record(STOREFRONT, slug.encode(), existing)
    branding = {"color": parse_color(color) if color else color, "logo": logo}
    updates = {"name": name.strip(), "text": text and text.strip(), **branding}
    record |= {field: value for field, value in updates.items() if value is not None}
    record = {field: value for field, value in record.items() if value not in ("", b"")}
    post_commit = own_records.publish_records(tx, context, [(STOREFRONT, slug.encode(), record)])
    return {"key": slug, **publication_status.legacy_publication_status(tx, context)}, post_commit


def remove_storefront(tx: Transaction, context: NodeContext, *, key: str) -> tuple[Json, PostCommit]:
    """Delete a storefront and its sections. The listings are not affected."""
    require_own_storefront(tx, context, key)
    deletions = [
        (SECTION, section_key, None)
        for section_key in own_records.get_own_records(tx, context, SECTION)
        if section_key.startswith(f"{key}/".encode())
    ]
    post_commit = own_records.publish_records(tx, context, [(STOREFRONT, key.encode(), None), *deletions])
    return publication_status.legacy_publication_status(tx, context), post_commit


def list_own_storefronts(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """List this member's storefronts."""
    rows = own_records.get_own_records(tx, context, STOREFRONT).items()
    return {
        "storefronts": [
            serialize_storefront(context.member_id, key, records.decode_record(STOREFRONT, key, value))
            for key, value in rows
        ]
    }, PostCommit()


def serialize_storefront(member_id: bytes, key: bytes, record: Mapping[str, Any]) -> Json:
    logo = {"logo": record["logo"].hex()} if "logo" in record else {}
    fields = {name: record[name] for name in ("name", "text", "color") if name in record}
    return {"member": member_id.hex(), "key": key.decode(errors="replace"), **fields, **logo}


def require_own_storefront(tx: Transaction, context: NodeContext, key: str) -> None:
    """Raise NotFoundError if this member has no such storefront."""
    if not key or own_records.get_own_record(tx, context, STOREFRONT, key.encode(errors="replace")) is None:
        raise NotFoundError("Storefront not found.")


def parse_color(text: str) -> int:
    """Parse a hex color such as #12654a. Raises InvalidInputError."""
    match = _HEX_COLOR.fullmatch(text.strip())
    if match is None:
        raise InvalidInputError("Enter the color as # followed by six hex digits, such as #12654a.")
    return int(match[1], 16)


OPERATIONS = (
    LegacyOperation("storefront.set", set_storefront),
    LegacyOperation("storefront.remove", remove_storefront),
    LegacyOperation("storefront.list", list_own_storefronts, is_read_only=True),
)
