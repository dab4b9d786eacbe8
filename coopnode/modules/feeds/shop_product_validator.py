"""Validate the products fetched from a web shop's API, and count the invalid and skipped ones.

An invalid product is logged and does not affect the others.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace

from coopnode.common.i18n import Message
from coopnode.modules.feeds.connector_protocol import ProductBatch
from coopnode.node.inventory.price_schedules import PRICE_FIELDS
from coopnode.shop.imports.models import BadRow, ImportedListing
from coopnode.shop.imports.patches import EncodedRecord, encode_rows
from coopnode.shop.imports.pipeline import ImportReport

SHOP_FIELDS = PRICE_FIELDS | {
    *("text", "brand", "gtin", "category", "tags", "image_urls", "variant_of", "attributes", "weight_g", "tax_bp"),
}
"""The listing fields that follow the shop. What the seller adds here, such as allergens or photos, is kept."""


class ShopProductValidator:
    """Validates the products fetched in one sync of a web shop."""

    def __init__(self, report: ImportReport, previous_errors: Mapping[str, Message], now_ms: int) -> None:
        """`previous_errors` has the last sync's errors; they still apply to products that are not fetched again."""
        self._report = report
        self._now_ms = now_ms
        self._product_by_sku: dict[str, int] = {}
        self._previous_errors = previous_errors
        self.remote_ids: dict[str, str] = {}
        """SKU -> the product's ID in the external shop."""
        self.errors: dict[str, Message] = {}
        """Product ID in the external shop -> why the product could not be parsed."""
        self.product_ids: set[str] = set()
        """The IDs of all products that the shop returned."""
        self.is_complete = True
        self._seen: set[str] = set()

    def validate_batch(self, batch: ProductBatch) -> Iterator[EncodedRecord]:
        """Yield the draft records for a batch of a shop's products, and count every product in the report."""
        self.is_complete = self.is_complete and batch.is_complete
        for remote_id, result in batch.results.items():
            self.product_ids.add(get_product_id(remote_id))
            if remote_id in self._seen:
                continue  # a duplicate caused by shifting pagination
            self._seen.add(remote_id)
            if isinstance(result, BadRow):
                self._add_error(remote_id, _describe_error(result.row, result.cause))
            elif not isinstance(result, ImportedListing):
                self._report.skipped += 1
            else:
                yield from self._encode(result, remote_id)

    def finish(self) -> None:
        """Finish a sync by carrying over the previous sync's errors for products that were not fetched again."""
        for remote_id, cause in self._previous_errors.items():
            if get_product_id(remote_id) not in self.product_ids:
                self._add_error(remote_id, cause)

    def _encode(self, listing: ImportedListing, remote_id: str) -> list[EncodedRecord]:
        first = self._product_by_sku.get(listing.sku)
        if first is not None:
            cause = Message(
                "SKU '{sku}' is already used by product {product_id}", sku=listing.sku, product_id=str(first)
            )
            self._add_error(remote_id, _describe_error(listing.row, cause))
            return []
        listing = replace(listing, complete_fields=listing.complete_fields | SHOP_FIELDS)
        ((result, records),) = encode_rows([listing], self._now_ms)
        if isinstance(result, BadRow):
            self._add_error(remote_id, _describe_error(listing.row, result.cause))
        else:
            self._product_by_sku[listing.sku] = listing.row
            self.remote_ids[listing.sku] = remote_id
            self._report.imported += 1
        return records

    def _add_error(self, remote_id: str, cause: Message) -> None:
        self._report.add_bad_row(cause)
        self.errors[remote_id] = cause


def _describe_error(product_id: int, cause: Message | str) -> Message:
    # As text, because a shop's IDs may exceed the integer range of MessagePack.
    return Message("product {product_id}: {cause}", product_id=str(product_id), cause=cause)


def get_product_id(remote_id: str) -> str:
    """Return the product part of a shop's variant ID: "12" for "12/34"."""
    return remote_id.partition("/")[0]
