"""Sales write-back: deduct sales made here from the stock in a feed's source system, such as a Shopify shop.

Sales are queued in the database and sent in the background, sequentially for each feed. A sale may be sent more than
once, so connectors use its idempotency key to apply each change only once.
"""

from __future__ import annotations

import asyncio
import hashlib
from contextlib import suppress
from dataclasses import replace
from decimal import Decimal

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.modules.feeds import connectors, credentials, models
from coopnode.modules.feeds.connector_protocol import ProductBatch, SourceUnavailableError, with_retries
from coopnode.modules.feeds.http_client import FeedHttpClient
from coopnode.modules.feeds.models import FILE_KINDS
from coopnode.modules.feeds.tables import FeedTable
from coopnode.modules.feeds.writeback.tables import FeedSaleRow, FeedSaleStatus, FeedSaleTable
from coopnode.node.state import stock_ledger
from coopnode.node.state.context import NodeContext
from coopnode.node.state.host import NodeHost
from coopnode.node.state.jobs import JobResult
from coopnode.node.state.stock_ledger import StockCause, StockEdit, StockReason
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobRow
from coopnode.protocol.limits import MAX_QUANTITY_MILLI

RETRY_DELAYS_S = (60, 120, 240, 480, 960, 1_920, 3_600)
"""Kept short, because the external shop may oversell until it learns of the sale."""
GIVE_UP_AFTER_MS = 30 * 24 * 60 * 60_000
"""An older sale waits for the operator once it fails. It is deducted from imported stock until it is discarded."""


class SalesWriteback:
    """Sends queued sales to the external systems that manage the stock, so that they reduce it."""

    def __init__(self, host: NodeHost, client: FeedHttpClient) -> None:
        self._host = host
        self._client = client
        self._updated = asyncio.Condition()

    async def wait_for_attempt(self, reference: str, timeout_s: float) -> FeedSaleRow | None:
        """Wait for the first attempt to send a sale to a feed's source, or a timeout; return the sale's state."""
        sale = await self._host.read(lambda tx: tx.table(FeedSaleTable).get(reference))
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s), self._updated:
                while sale is not None and sale.status is FeedSaleStatus.PENDING and not sale.last_error:
                    await self._updated.wait()
                    sale = await self._host.read(lambda tx: tx.table(FeedSaleTable).get(reference))
        return sale

    # Delivery

    async def run_job(self, job: JobRow) -> JobResult | None:
        """Send a sale to its feed's source system, unless it is settled."""
        sale = await self._host.read(lambda tx: tx.table(FeedSaleTable).get(job.key))
        if sale is None or sale.status is not FeedSaleStatus.PENDING:
            return None
        try:
            sale = await self._deliver(sale)
        except NodeError as error:
            await self._save_result(replace(sale, last_error=error.message))
            is_old = self._host.context.env.now_ms() - sale.sold_at_ms > GIVE_UP_AFTER_MS
            return JobResult(error.message, is_final=is_old, is_outage=isinstance(error, SourceUnavailableError))
        await self._save_result(sale)
        return None

    async def _deliver(self, sale: FeedSaleRow) -> FeedSaleRow:
        """Send one sale to the feed's source system and return its updated state. Raises NodeError."""
        context = self._host.context
        row = await self._host.read(lambda tx: tx.table(FeedTable).get(sale.feed))
        origin = await self._host.read(lambda tx: tx.table(FeedTable).get_origin(sale.sku))
        config = None if row is None else models.load_permitted_config(row.settings, is_tenant=context.is_tenant)
        now_ms = context.env.now_ms()
        if row is None or config is None or config.kind in FILE_KINDS:
            message = Message("Sales cannot be written back to a file. Enter the sale in the program that creates it.")
            return replace(sale, status=FeedSaleStatus.ABANDONED, settled_ms=now_ms, last_error=message)
        # A product that was deleted and recreated in the shop has a new ID.
        remote_id = origin[1] if origin is not None and origin[0] == sale.feed else sale.remote_id
        connector = connectors.create_connector(
            config, credentials.decrypt_secrets(context, config, row.secret).credentials
        )
        notes: list[Message | None] = []

        async def collect_note(batch: ProductBatch) -> None:
            notes.append(batch.note)

        key = get_idempotency_key(sale.reference)
        steps = with_retries(connector.adjust_stock(remote_id, sale.location, sale.quantity_change, key), now_ms)
        remaining = await self._client.run_connector(steps, collect_note, allow_private=config.allow_private)
        return replace(
            sale,
            status=FeedSaleStatus.REPORTED,
            settled_ms=context.env.now_ms(),
            remaining_stock=remaining,
            last_error=next(filter(None, notes), None),
        )

    async def _save_result(self, sale: FeedSaleRow) -> None:
        """Save the result of sending a sale to a feed's source, and publish the stock that the source reported."""
        context = self._host.context

        def write(tx: Transaction) -> None:
            tx.table(FeedSaleTable).update(sale)
            # A product that the source omits stays off sale, whatever its quantity there.
            if sale.remaining_stock and tx.table(FeedTable).get_origin(sale.sku):
                publish_remaining_stock(tx, context, sale)

        await self._host.run_action(write)
        async with self._updated:
            self._updated.notify_all()


def get_idempotency_key(reference: str) -> str:
    """Derive a sale's idempotency key in UUID format, which all supported systems accept."""
    digest = hashlib.sha256(f"coopnode sale {reference}".encode()).hexdigest()
    return "-".join((digest[:8], digest[8:12], digest[12:16], digest[16:20], digest[20:32]))


def publish_remaining_stock(tx: Transaction, context: NodeContext, sale: FeedSaleRow) -> None:
    """Publish the stock quantity that a feed's source system reported after deducting a sale."""
    milli = min(max(0, int(Decimal(sale.remaining_stock).scaleb(3))), MAX_QUANTITY_MILLI)
    # Other sales may still be queued.
    milli = max(0, milli + 1_000 * sum(pending_sale.quantity_change for pending_sale in _find_pending_sales(tx, sale)))
    before_milli = stock_ledger.load_quantity(tx, context, sale.sku)
    edit = StockEdit(sale.sku, before_milli, milli, StockCause(StockReason.IMPORT))
    stock_ledger.queue_edits(tx, context, [edit])
    context.publish(tx)


def _find_pending_sales(tx: Transaction, sale: FeedSaleRow) -> list[FeedSaleRow]:
    pending = tx.table(FeedSaleTable).list_unreported(sale.feed, sale.settled_ms)
    return [other for other in pending if other.sku == sale.sku]
