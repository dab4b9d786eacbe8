"""Export a snapshot of the member's inventory, including unpublished changes, to a file."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, cast

from coopnode.common.country_defaults import has_net_prices
from coopnode.common.errors import NodeError
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import query
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.shop.imports.rpc_schemas import ExportedFile, ExportInventory

if TYPE_CHECKING:
    from coopnode.protocol.catalog.listings import ListingRecord
    from coopnode.shop.imports.exporters.models import ExportSeller
    from coopnode.shop.imports.models import ImportedListing


def export_inventory(tx: Transaction, context: NodeContext, request: ExportInventory) -> ExportedFile:
    """Write all of this member's listings to a file, replacing it atomically."""
    from coopnode.shop.imports.exporters import models, registry  # imported lazily to keep startup fast

    target = Path(request.file)
    export_format = registry.select_export_format(request.format_name, target)
    snapshot = InventorySnapshot(tx, context, adds_default_tax=not export_format.is_lossless)
    omitted_skus: list[str] = []

    def iter_listings() -> Iterator[ImportedListing]:
        for row in snapshot:
            if export_format.needs_unit_prices and not models.has_unit_price(row.listing):
                omitted_skus.append(row.sku)
            else:
                yield row

    partial_file = target.with_name(f".{target.name}.part")
    try:
        try:
            with partial_file.open("w", encoding="utf-8", newline="") as stream:
                stream.writelines(export_format.write(iter_listings(), get_seller_info(tx, context)))
            partial_file.replace(target)
        finally:
            partial_file.unlink(missing_ok=True)
    except OSError as error:
        raise NodeError(
            "Cannot write {target}: {reason}. Choose a file in a writable directory.",
            target=target,
            reason=error.strerror,
        ) from error
    return ExportedFile(str(target), export_format.name, len(snapshot) - len(omitted_skus), omitted_skus)


class InventorySnapshot:
    """The member's listings in SKU order. They stay encoded in memory and are decoded during iteration."""

    def __init__(
        self, tx: Transaction, context: NodeContext, *, is_published: bool = False, adds_default_tax: bool = False
    ) -> None:
        from coopnode.shop.cart.pricing_inputs import SellerTerms

        self._terms = SellerTerms(tx, context, context.member_id) if adds_default_tax else None
        stream = StreamId(context.member_id, STREAM_PUBLIC)
        self._has_net_prices = has_net_prices(get_shop_country(tx, context))
        self._records = {
            name: dict(sorted(tx.catalogs.iter_records(stream, name)))
            if is_published
            else own_records.get_own_records(tx, context, name)
            for name in (LISTING, STOCK)
        }

    def __len__(self) -> int:
        return len(self._records[LISTING])

    def __iter__(self) -> Iterator[ImportedListing]:
        """Yield the listings, skipping invalid ones, which buyers do not see either."""
        from coopnode.shop.imports.models import ImportedListing, ImportedStockLevel

        stocks: dict[str, list[ImportedStockLevel]] = {}
        for key, value in self._records[STOCK].items():
            try:
                fields = records.decode_record(STOCK, key, value)
                sku, location = records.split_stock_key(key)
            except ProtocolError:
                continue
            level = ImportedStockLevel(location, fields.get("quantity_milli"), fields.get("available"))
            stocks.setdefault(sku, []).append(level)
        for key, value in self._records[LISTING].items():
            try:
                listing = records.decode_listing(key, value)
            except ProtocolError:
                continue
            if self._has_net_prices:  # or else an import would read the price as net
                listing.setdefault("tax_included", True)
            if self._terms is not None:
                listing |= cast("ListingRecord", self._terms.get_default_tax(listing))
            sku = key.decode()
            yield ImportedListing(sku, listing, tuple(stocks.get(sku, ())))


def get_seller_info(tx: Transaction, context: NodeContext) -> ExportSeller:
    """Return the seller's identity and this node's base URL for exports."""
    from coopnode.shop.imports.exporters.models import ExportSeller

    port = context.config.port or tx.meta.get_int("last_port")
    url = context.config.public_url or f"http://{context.config.host}:{port}"
    return ExportSeller(context.config.name, context.member_id.hex(), url, context.env.now_ms())


OPERATIONS = (query(ExportInventory, export_inventory),)
