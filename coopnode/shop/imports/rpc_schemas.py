"""Requests and results of imports and exports."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import PublicationStatus
from coopnode.node.catalog.schemas import ListingPriceSchema

MAX_REPORTED_BAD_ROWS = 100
ListingChangeKind = Literal["new", "changed", "withdrawn", "missing"]
"""How an import affects a listing. "missing" means that it is published but not in the imported file."""


class ListingChange(Struct, omit_defaults=True):
    """A listing that an import would change. Stock quantities are decimal numbers, or "in" or "out" (of stock)."""

    sku: str
    kind: ListingChangeKind
    title: str = ""
    fields: list[str] = []
    """The names of the changed fields."""
    price: ListingPriceSchema | None = None
    price_before: ListingPriceSchema | None = None
    quantity: str | None = None
    quantity_before: str | None = None


class ImportSample(Struct):
    """A product as buyers will see it, and its row in the file."""

    sku: str
    title: str
    terms: list[Message]
    """Price, unit, tax and stock."""
    position: Message
    cells: dict[str, str] = {}


class ImportReport(Struct):
    """What was read from a file: row counts, the first invalid rows and the columns that were not used."""

    imported: int = 0
    skipped: int = 0
    """Includes rows that withdraw a product."""
    invalid: int = 0
    bad_rows: list[Message] = []
    unread_columns: list[str] = []
    remarks: list[Message] = []
    """Which sheets, rows and cells were skipped, and why."""

    def add_bad_row(self, message: Message) -> None:
        """Count a bad row and keep its message, up to the limit."""
        self.invalid += 1
        if len(self.bad_rows) < MAX_REPORTED_BAD_ROWS:
            self.bad_rows.append(message)


class ImportPreview(Struct):
    """What an import does, as numbers of products, with examples."""

    new: int = 0
    """Created, or put back on sale after an import had withdrawn them."""
    changed: int = 0
    withdrawn: int = 0
    unchanged: int = 0
    missing: int = 0
    """On sale but not in the file, and kept."""
    scheduled: int = 0
    """With a price that will begin or end later."""
    unknown_skus: int = 0
    """Skipped, because the product does not exist and the file has no title for it."""
    unknown_examples: list[str] = []
    differences: list[ListingChange] = []
    warnings: list[Message] = []
    """Implausible changes, which the seller should confirm."""
    routine_warning_count: int = 0
    """How many of them an ordinary file causes too. Those do not stop an unattended import."""
    published_records: int = 0
    plan_id: str = ""


class ImportStarted(Struct):
    """The node's time and, if the file is known to change nothing, the result of importing it."""

    now_ms: int
    report: ImportReport | None = None
    preview: ImportPreview | None = None
    country: str = ""
    """The country in the seller's profile, if any."""


class LastImport(Struct):
    """The last import that changed anything."""

    file_name: str
    imported_at_ms: int
    new: int
    changed: int
    withdrawn: int
    is_undone: bool = False
    kept: int = 0
    """The number of listings and stock levels in which the undo kept a later sale or edit."""


class ImportStatus(Struct):
    """How far an import or its undo has been applied."""

    publication: PublicationStatus | None
    """None while batches remain."""
    remaining_batches: int
    last: LastImport | None
    can_undo: bool


class ImportProgress(Struct):
    """The number of catalog records that one request added to the import in progress."""

    records: int


class ExportedFile(Struct):
    """The file that an export wrote."""

    file: str
    format: str
    listing_count: int
    omitted_skus: list[str] = []
    """The products whose price the format cannot state."""


class BeginImport(RpcRequest[ImportStarted], tag="import.begin"):
    """Start staging a new import, discarding any uncommitted one."""

    permission = Permission.PRODUCTS_WRITE
    is_audited = False
    is_long_running = True
    fingerprint: bytes = b""
    """A hash of the file and the options, by which an unchanged file is recognized."""


class AddImportRows(RpcRequest[ImportProgress], tag="import.add_rows"):
    """Add listing patches and stock records to the unpublished import in progress."""

    permission = Permission.PRODUCTS_WRITE
    is_audited = False
    is_long_running = is_binary = True
    rows: Sequence[tuple[str, bytes, bytes | None]]
    """(collection, key, encoded value). Not structs, because an import can have millions."""


class PreviewImport(RpcRequest[ImportPreview], tag="import.preview"):
    """Compare the staged import with the inventory, and turn it into a plan for `CommitImport`."""

    permission = Permission.PRODUCTS_WRITE
    is_long_running = True
    format_name: str = ""
    is_complete: bool = False
    """Withdraw the products that the import lacks, except those of feeds."""


class ImportPrepared(Struct):
    """Whether `PrepareImport` has nothing left to do."""

    is_ready: bool


class PrepareImport(RpcRequest[ImportPrepared], tag="import.prepare"):
    """Do part of the work of `CommitImport`, so that no sale waits for it."""

    permission = Permission.PRODUCTS_WRITE
    is_audited = False
    is_long_running = True
    plan_id: str


class CommitImport(RpcRequest[ImportStatus], tag="import.commit"):
    """Accept a previewed import. Call `ContinueImport` while batches remain, or the node does so by itself."""

    permission = Permission.PRODUCTS_WRITE
    is_long_running = True
    plan_id: str
    file_name: str
    report: ImportReport
    fingerprint: bytes
    source: bytes = b""
    """Set by a module for a system that keeps the stock, whose quantities then prevail. It cannot be undone."""


class ContinueImport(RpcRequest[ImportStatus], tag="import.continue"):
    """Apply the next batch of a committed import or undo. The last one publishes all changes at once."""

    permission = Permission.PRODUCTS_WRITE
    is_audited = False
    is_long_running = True


class GetLastImport(RpcRequest[ImportStatus], tag="import.last"):
    """Get the last import that changed anything."""

    permission = Permission.PRODUCTS_WRITE


class UndoImport(RpcRequest[ImportStatus], tag="import.undo"):
    """Reverse the last import, keeping later sales and edits. Call `ContinueImport` while batches remain."""

    permission = Permission.PRODUCTS_WRITE
    is_long_running = True
    imported_at_ms: int | None = None
    """Fail unless this is the time of the last import."""


class ExportInventory(RpcRequest[ExportedFile], tag="stock.export"):
    """Write all of the member's listings to a file on the node's machine."""

    permission = Permission.PRODUCTS_READ
    is_long_running = True
    file: str
    format_name: str = "auto"
