"""How a shop presents itself on its own site and on other members': its name, look, text and pages."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from urllib.parse import quote

from msgspec import Struct

from coopnode.common.text import slugify
from coopnode.node.catalog.queries import CatalogReader, format_profile
from coopnode.node.catalog.schemas import MAX_SHOP_PAGES
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, PAGE, STOREFRONT, try_decode_record
from coopnode.protocol.limits import STREAM_PUBLIC

_LOOK_FIELDS = frozenset({"color", "logo", "text"})


class ShopPage(Struct, frozen=True):
    """A page that a seller has written, such as "Our farm"."""

    key: str
    path: str
    name: str
    text: str


class ShopIdentity(Struct, frozen=True):
    """A shop's name and look. What the seller has not chosen is empty."""

    name: str
    text: str
    color: str
    """Six hex digits."""
    logo_url: str
    cover_url: str
    pages: list[ShopPage]
    has_storefront: bool
    """Whether the storefront with `storefront_key` exists."""
    has_products: bool

    @property
    def storefront_key(self) -> str:
        """The key of the storefront that bears the shop's name. It has the shop's look and fills its first page."""
        return slugify(self.name)


def get_identity(tx: Transaction, catalog: CatalogReader, member_id: bytes) -> ShopIdentity:
    """Return a shop's identity. One that this site does not show has only its name."""
    return catalog.get_or_compute(f"identity {member_id.hex()}", partial(_load_identity, tx, catalog, member_id))


def decode_pages(member_id: bytes, records: Iterable[tuple[bytes, bytes]]) -> list[ShopPage]:
    """Return the valid pages among (key, value) records, in the order of the menu."""
    pages = []
    for key, value in sorted(records)[:MAX_SHOP_PAGES]:
        slug = key.decode(errors="replace")
        if slug == slugify(slug) and (record := try_decode_record(PAGE, key, value)):
            path = f"/members/{member_id.hex()}/pages/{quote(slug)}"
            pages.append(ShopPage(slug, path, record["name"], record["text"]))
    return pages


def _load_identity(tx: Transaction, catalog: CatalogReader, member_id: bytes) -> ShopIdentity:
    stream = StreamId(member_id, STREAM_PUBLIC)
    name = catalog.get_member_name(member_id)
    profile = catalog.get_profile(member_id)
    storefront = {}
    if catalog.has_records(member_id, STOREFRONT):
        # In release 0.3, a shop could get its own look only through a storefront.
        key = slugify(name).encode()
        storefront = try_decode_record(STOREFRONT, key, tx.catalogs.get(stream, STOREFRONT, key)) or {}
        profile = format_profile({field: storefront[field] for field in storefront.keys() & _LOOK_FIELDS}) | profile
    pages = tx.catalogs.list_bounded(stream, PAGE) if catalog.has_records(member_id, PAGE) else []

    def get_image_url(field: str) -> str:
        return f"/logo/{member_id.hex()}/{profile[field]}" if field in profile else ""

    return ShopIdentity(
        name=name,
        text=profile.get("text", ""),
        color=profile.get("color", ""),
        logo_url=get_image_url("logo"),
        cover_url=get_image_url("cover"),
        pages=decode_pages(member_id, pages),
        has_storefront=bool(storefront),
        has_products=catalog.has_records(member_id, LISTING),
    )
