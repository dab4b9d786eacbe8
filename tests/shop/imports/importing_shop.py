"""A member whose imports run in this process, with a fake clock."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec

from coopnode.common.rpc import ResultT, RpcRequest, get_operation_name, get_result_type
from coopnode.node.runtime.registry import get_operation
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.shop.imports import runner
from coopnode.shop.imports.models import RowResult
from coopnode.shop.imports.pipeline import iter_valid_records
from coopnode.shop.imports.rpc_schemas import (
    AddImportRows,
    BeginImport,
    CommitImport,
    ImportPreview,
    ImportReport,
    PreviewImport,
)
from coopnode.shop.imports.runner import ImportOptions, ImportOutcome
from tests.support.members import InMemoryCoop


class ImportingShop:
    """Anna's shop, in a co-op of her own unless she has one."""

    def __init__(self, net: InMemoryCoop) -> None:
        if "anna" not in net.members:
            net.create_coop("anna")
        self.net = net
        self.context = net["anna"].context
        self.before_request: Callable[[RpcRequest[Any]], None] = lambda _: None

    def execute(self, request: RpcRequest[ResultT]) -> ResultT:
        """Run an operation, with its request and result serialized as on the control socket."""
        self.before_request(request)
        request = msgspec.msgpack.decode(msgspec.msgpack.encode(request), type=type(request))
        operation = get_operation(get_operation_name(type(request)))
        response = self.net.run_operation("anna", operation.run, request)
        result: ResultT = msgspec.msgpack.decode(msgspec.msgpack.encode(response), type=get_result_type(type(request)))
        return result

    def import_text(self, text: str, *, confirm: bool = False, **options: Any) -> ImportOutcome:
        file = self.context.data_dir.path.parent / "stock.csv"
        file.write_text(text, "utf-8")
        return runner.run_import(
            self.execute, self.context.data_dir, file, ImportOptions("EUR", **options), lambda _: confirm
        )

    def import_rows(self, *rows: RowResult) -> ImportPreview:
        """Import what a reader might yield, without asking."""
        now_ms = self.execute(BeginImport()).now_ms
        report = ImportReport()
        self.execute(AddImportRows(list(iter_valid_records(rows, report, now_ms))))
        assert report.bad_rows == []
        preview = self.execute(PreviewImport())
        assert self.execute(CommitImport(preview.plan_id, "rows", report, b"")).remaining_batches == 0
        return preview

    def get_listings(self) -> dict[str, dict[str, Any]]:
        """Return the listings that buyers see, by SKU."""
        return {key.decode(): value for key, value in self._read_published(LISTING).items()}

    def get_stock(self) -> dict[str, int | bool]:
        """Return the published quantities in whole units, or the availability, by SKU."""
        return {
            key.decode().rstrip("\0"): level["quantity_milli"] // 1_000
            if "quantity_milli" in level
            else level["available"]
            for key, level in self._read_published(STOCK).items()
        }

    def _read_published(self, collection: str) -> dict[bytes, dict[str, Any]]:
        stream = StreamId(self.context.member_id, STREAM_PUBLIC)
        rows = self.context.database.read(lambda tx: list(tx.catalogs.iter_records(stream, collection)))
        return {key: records.decode_record(collection, key, value) for key, value in rows}
