"""Validate the products fetched from a web shop's API, and count the invalid and skipped ones.

An invalid product is logged and skipped without affecting the others.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from coopnode.common.i18n import Message
from coopnode.inventory.feeds.connector_protocol import ProductBatch
from coopnode.inventory.importers.pipeline import ImportReport
from coopnode.inventory.importers.reader import BadRow, ImportedListing
from coopnode.protocol.errors import ProtocolError


class ShopProductValidator:
    """Validates the products fetched in one sync of a web shop."""

    def __init__(self, report: ImportReport, previous_errors: Mapping[str, Message]) -> None:
        """`previous_errors` has the last sync's errors; they still apply to products that are not fetched again."""
        self._report = report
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

    def validate_batch(self, batch: ProductBatch) -> Iterator[ImportedListing]:
        """Yield the valid listings from a batch of a shop's products, and count the invalid and skipped ones."""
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
            elif self._validate(result, remote_id):
                self.remote_ids[result.sku] = remote_id
                yield result

    def finish(self) -> None:
        """Finish a sync by carrying over the previous sync's errors for products that were not fetched again."""
        for remote_id, cause in self._previous_errors.items():
            if get_product_id(remote_id) not in self.product_ids:
                self._add_error(remote_id, cause)

    def _validate(self, listing: ImportedListing, remote_id: str) -> bool:
        first = self._product_by_sku.get(listing.sku)
        if first is not None:
            cause = Message(
                "SKU '{sku}' is already used by product {product_id}", sku=listing.sku, product_id=str(first)
            )
            self._add_error(remote_id, _describe_error(listing.row, cause))
            return False
        try:
            listing.encode_records(0)
        except ProtocolError as error:
            self._add_error(remote_id, _describe_error(listing.row, error.detail))
            return False
        self._product_by_sku[listing.sku] = listing.row
        return True

    def _add_error(self, remote_id: str, cause: Message) -> None:
        self._report.add_bad_row(cause)
        self.errors[remote_id] = cause


def _describe_error(product_id: int, cause: Message | str) -> Message:
    # As text, because a shop's IDs may exceed the integer range of MessagePack.
    return Message("product {product_id}: {cause}", product_id=str(product_id), cause=cause)


def get_product_id(remote_id: str) -> str:
    """Return the product part of a shop's variant ID: "12" for "12/34"."""
    return remote_id.partition("/")[0]
