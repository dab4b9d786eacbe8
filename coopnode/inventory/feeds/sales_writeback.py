"""Sales write-back: deduct sales made here from the stock in a feed's source system, such as a Shopify shop.

Sales are queued in the database and sent in the background, sequentially for each feed. A sale may be sent more than
once, so connectors use its idempotency key to apply each change only once.
"""

from __future__ import annotations

import asyncio
import hashlib
import logging
from collections import defaultdict
from dataclasses import replace
from decimal import Decimal

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.inventory.feeds import connectors, credentials, models
from coopnode.inventory.feeds.connector_protocol import ProductBatch, SourceUnavailableError, with_retries
from coopnode.inventory.feeds.http_client import FeedHttpClient
from coopnode.inventory.feeds.models import FILE_KINDS
from coopnode.inventory.feeds.node_interface import FeedHost
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import STOCK
from coopnode.protocol.limits import MAX_QUANTITY_MILLI
from coopnode.storage import Transaction
from coopnode.storage.tables.sales_writeback import FeedSaleRow, FeedSaleStatus

log = logging.getLogger(__name__)
INITIAL_BACKOFF_MS = 60_000
MAX_BACKOFF_MS = 60 * 60_000
"""The longest retry delay. Kept short, because the external shop may oversell until it learns of the sale."""
GIVE_UP_AFTER_MS = 30 * 24 * 60 * 60_000


class SalesWriteback:
    """Sends queued sales to the external systems that manage the stock, so that they reduce it."""

    def __init__(self, host: FeedHost, client: FeedHttpClient) -> None:
        self._host = host
        self._client = client
        self._tasks: dict[str, asyncio.Task[None]] = {}
        """Delivery tasks by feed name."""
        self._updated = asyncio.Condition()

    async def poll(self) -> float | None:
        """Start sending due sales to their feeds' sources. Return seconds until the next poll, or None if idle."""
        now_ms = self._host.context.env.now_ms()
        waits_s = []
        for name, next_ms in (await self._host.read(lambda tx: tx.feed_sales.get_next_attempts())).items():
            if name in self._tasks:
                waits_s.append(MAX_BACKOFF_MS / 1_000)  # the running task checks for more before it exits
            elif next_ms > now_ms:
                waits_s.append((next_ms - now_ms) / 1_000)
            else:
                self._tasks[name] = asyncio.create_task(self._deliver_due(name), name=f"sales {name}")
                self._tasks[name].add_done_callback(lambda _, name=name: self._tasks.pop(name))  # type: ignore[misc]
                waits_s.append(INITIAL_BACKOFF_MS / 1_000)
        return min(waits_s, default=None)

    async def wait_idle(self) -> None:
        """Wait until no sale is being sent to a feed's source system."""
        while self._tasks:
            await asyncio.gather(*self._tasks.values(), return_exceptions=True)

    def stop(self) -> None:
        """Stop sending sales to the feeds' source systems. Queued sales are resumed at the next start."""
        for task in self._tasks.values():
            task.cancel()

    async def wait_for_attempt(self, reference: str, timeout_s: float) -> FeedSaleRow | None:
        """Wait for the first attempt to send a sale to a feed's source, or a timeout; return the sale's state."""
        sale = await self._host.read(lambda tx: tx.feed_sales.get(reference))
        try:
            async with asyncio.timeout(timeout_s), self._updated:
                while sale is not None and sale.status is FeedSaleStatus.PENDING and not sale.attempts:
                    await self._updated.wait()
                    sale = await self._host.read(lambda tx: tx.feed_sales.get(reference))
        except TimeoutError:
            pass
        return sale

    # Delivery

    async def _deliver_due(self, name: str) -> None:
        """Send all of a feed's due sales to its source system."""
        while True:
            now_ms = self._host.context.env.now_ms()
            sale = await self._host.read(lambda tx, now_ms=now_ms: tx.feed_sales.get_next_due(name, now_ms))  # type: ignore[misc]
            if sale is None:
                return
            try:
                result = await self._deliver(sale)
            except SourceUnavailableError as error:
                # The source is unavailable, so postpone its other sales too.
                await self._save_result(_schedule_retry(sale, now_ms, error.message), postpone_others=True)
                return
            except NodeError as error:
                result = _schedule_retry(sale, now_ms, error.message)
            except Exception:  # one failure must not block the following sales
                log.exception("Write-back of sale %s failed", sale.reference)
                result = _schedule_retry(
                    sale,
                    now_ms,
                    Message("This sale could not be sent to the source system. See the node's log for details."),
                )
            await self._save_result(result)

    async def _deliver(self, sale: FeedSaleRow) -> FeedSaleRow:
        """Send one sale to the feed's source system and return its updated state. Raises NodeError."""
        context = self._host.context
        row = await self._host.read(lambda tx: tx.feeds.get(sale.feed))
        origin = await self._host.read(lambda tx: tx.feeds.get_origin(sale.sku))
        config = None if row is None else models.parse_feed_config(row.settings)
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

        steps = with_retries(
            connector.adjust_stock(remote_id, sale.location, sale.quantity_change, get_idempotency_key(sale.reference)),
            now_ms,
        )
        remaining = await self._client.run_connector(steps, collect_note, allow_private=config.allow_private)
        return replace(
            sale,
            status=FeedSaleStatus.REPORTED,
            settled_ms=context.env.now_ms(),
            remaining_stock=remaining,
            last_error=next(filter(None, notes), None),
        )

    async def _save_result(self, sale: FeedSaleRow, *, postpone_others: bool = False) -> None:
        """Save the result of sending a sale to a feed's source, and publish the stock that the source reported.

        With `postpone_others`, the feed's other sales wait until this one's next attempt.
        """
        context = self._host.context

        def write(tx: Transaction) -> tuple[None, PostCommit]:
            tx.feed_sales.update(sale)
            if postpone_others:
                tx.feed_sales.postpone(sale.feed, sale.next_attempt_ms)
            return None, publish_remaining_stock(tx, context, sale) if sale.remaining_stock else PostCommit()

        await self._host.run_action(write)
        async with self._updated:
            self._updated.notify_all()


def get_idempotency_key(reference: str) -> str:
    """Derive a sale's idempotency key in UUID format, which all supported systems accept."""
    digest = hashlib.sha256(f"coopnode sale {reference}".encode()).hexdigest()
    return "-".join((digest[:8], digest[8:12], digest[12:16], digest[16:20], digest[20:32]))


def deduct_pending_sales(tx: Transaction, name: str, since_ms: int) -> None:
    """Subtract recent local sales from the stock that a feed has just imported, to prevent overselling.

    Only sales that had not reached the feed's source by `since_ms` are subtracted. If the source had already counted
    one of them, the stock is too low until the next sync.
    """
    sold: defaultdict[bytes, int] = defaultdict(int)
    for sale in tx.feed_sales.list_unreported(name, since_ms):
        sold[records.make_stock_key(sale.sku, sale.location)] += sale.quantity_change
    if not sold:
        return
    rows: list[tuple[str, bytes, bytes | None]] = []
    for key, value in tx.pending_edits.get_draft_values(STOCK, sold).items():
        stock = records.decode_record(STOCK, key, value)
        if "quantity_milli" in stock:
            quantity_milli = min(max(0, stock["quantity_milli"] + 1_000 * sold[key]), MAX_QUANTITY_MILLI)
            rows.append((STOCK, key, records.encode_record(STOCK, key, stock | {"quantity_milli": quantity_milli})))
    tx.pending_edits.add_to_draft(rows)


def publish_remaining_stock(tx: Transaction, context: NodeContext, sale: FeedSaleRow) -> PostCommit:
    """Publish the stock quantity that a feed's source system reported after deducting a sale."""
    key = records.make_stock_key(sale.sku, sale.location)
    milli = min(max(0, int(Decimal(sale.remaining_stock).scaleb(3))), MAX_QUANTITY_MILLI)
    # Other sales may still be queued.
    milli = max(0, milli + 1_000 * sum(pending_sale.quantity_change for pending_sale in _find_pending_sales(tx, sale)))
    value = records.encode_record(STOCK, key, {"quantity_milli": milli, "updated_at_ms": context.env.now_ms()})
    tx.pending_edits.add([(STOCK, key, value)])
    return context.publish(tx)


def _find_pending_sales(tx: Transaction, sale: FeedSaleRow) -> list[FeedSaleRow]:
    pending = tx.feed_sales.list_unreported(sale.feed, sale.settled_ms)
    return [other for other in pending if (other.sku, other.location) == (sale.sku, sale.location)]


def _schedule_retry(sale: FeedSaleRow, now_ms: int, message: Message) -> FeedSaleRow:
    """Schedule another attempt to send a sale, with exponential backoff, or give up if the sale is too old."""
    if now_ms - sale.sold_at_ms > GIVE_UP_AFTER_MS:
        return replace(
            sale, attempts=sale.attempts + 1, status=FeedSaleStatus.ABANDONED, settled_ms=now_ms, last_error=message
        )
    wait_ms = min(INITIAL_BACKOFF_MS * 2 ** min(sale.attempts, 10), MAX_BACKOFF_MS)
    return replace(sale, attempts=sale.attempts + 1, next_attempt_ms=now_ms + wait_ms, last_error=message)
