"""Feed scheduler: runs due feeds and records the results.

Feeds are fetched concurrently and applied one at a time, so a slow shop blocks nothing. Like a file import, an
interrupted run either changes nothing or is completed. Failures are retried with exponential backoff and shown in
`coopnode status`.
"""

from __future__ import annotations

import asyncio
import json
import logging
import tempfile
from collections import defaultdict
from dataclasses import asdict, replace
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec import structs

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.i18n import Message
from coopnode.modules.feeds import credentials, file_source, models
from coopnode.modules.feeds.apply_changes import FeedPlan, apply_feed_plan, ask_about_layout, plan_feed_run
from coopnode.modules.feeds.destinations import get_feed_key
from coopnode.modules.feeds.download import (
    FetchResult,
    FileStillChangingError,
    check_unchanged,
    fetch_source,
    read_shop_records,
)
from coopnode.modules.feeds.http_client import FeedHttpClient
from coopnode.modules.feeds.models import FILE_KINDS, LOCAL_KINDS, FeedConfig
from coopnode.modules.feeds.rpc_schemas import FeedSaleView, ReportFeedSale
from coopnode.modules.feeds.run_log import FeedRunResult, FeedRunStatus, FeedTrigger
from coopnode.modules.feeds.safety_checks import FeedImpact
from coopnode.modules.feeds.tables import FeedRow, FeedTable
from coopnode.modules.feeds.views import build_sale_view, get_last_run, require_feed
from coopnode.modules.feeds.writeback.deductions import SalesDeduction
from coopnode.modules.feeds.writeback.service import SalesWriteback
from coopnode.modules.feeds.writeback.tables import FeedSaleTable
from coopnode.node.state import destinations
from coopnode.node.state.host import NodeHost
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.state.supervision import contain_errors, idle
from coopnode.node.storage import StorageError, Transaction
from coopnode.protocol.durations import MINUTE_S
from coopnode.shop.imports import operations as import_operations
from coopnode.shop.imports import pipeline as import_pipeline
from coopnode.shop.imports import reimport_protection
from coopnode.shop.imports.rpc_schemas import AddImportRows, BeginImport
from coopnode.shop.imports.table_sources import UnreadableFileError

if TYPE_CHECKING:
    from coopnode.shop.imports.review import FileReading

log = logging.getLogger(__name__)
MAX_POLL_INTERVAL_S = 60.0
MAX_BACKOFF_S = 6 * 60 * 60
WEBHOOK_THROTTLE_S = 10
"""Minimum time between webhook-triggered runs of a feed. Coalesces bursts, such as those of a bulk edit."""
MAX_BUSY_RETRY_S = 60
"""How long a feed waits, at most, after it has found an import in progress or its file still changing."""
SALE_REPORT_TIMEOUT_S = 20.0
"""How long the CLI waits for an external shop to confirm a sale. The node keeps trying afterwards."""


class FeedScheduler:
    """Schedules and runs the feeds of a running node."""

    def __init__(self, host: NodeHost, client: FeedHttpClient | None = None) -> None:
        self._host = host
        # Downloads count toward the disk quota.
        max_bytes = host.context.config.max_disk_mb * 1_000_000
        self._client = FeedHttpClient(max_file_bytes=max_bytes, env=host.context.env) if client is None else client
        self.sales = SalesWriteback(host, self._client)
        self._feed_locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._apply_lock = asyncio.Lock()
        self._wake = asyncio.Event()
        self._runs: dict[str, asyncio.Task[None]] = {}
        """Background runs in progress."""
        self._file_polls: dict[str, tuple[int, str]] = {}
        """For each feed that reads local files: the next poll time and the file's last fingerprint."""
        self._last_webhook_run_ms: dict[str, int] = {}
        """When each feed was last run because of a webhook."""
        self._postponed_ms: dict[str, int] = {}
        """When each feed's run last had to be postponed."""
        self._requested_runs: dict[str, tuple[FeedTrigger, bool]] = {}
        """Feed name -> what requested a run, and whether the seller has confirmed the blocked changes."""

    # Scheduling

    async def run_forever(self) -> None:
        """Run due feeds until canceled."""
        try:
            while True:
                self._wake.clear()
                wait_s = MAX_POLL_INTERVAL_S
                with contain_errors():  # a restart would cancel the running feeds
                    wait_s = await self.poll()
                await idle(wait_s, self._wake)
        finally:
            for task in self._runs.values():
                task.cancel()
            await self.wait_idle()
            await self._client.close()

    async def wait_idle(self) -> None:
        """Wait until no feed is syncing."""
        while self._runs:
            await asyncio.gather(*self._runs.values(), return_exceptions=True)

    def wake(self, name: str = "", trigger: FeedTrigger = FeedTrigger.WEBHOOK, *, accept: bool = False) -> None:
        """Poll immediately, for example after a feed has changed. With a `name`, also queue a run of that feed."""
        if name and trigger is FeedTrigger.MANUAL:
            self._requested_runs[name] = trigger, accept
            self._postponed_ms.pop(name, None)
        elif name:  # A webhook must not replace the seller's request.
            self._requested_runs.setdefault(name, (trigger, accept))
        self._wake.set()

    async def poll(self) -> float:
        """Start the feeds that are due. Return the seconds until the next poll."""
        wait_s = MAX_POLL_INTERVAL_S
        for row in await self._host.read(_list_confirmed_feeds):
            if row.name not in self._runs:  # otherwise its completion wakes the scheduler
                with contain_errors():
                    wait_s = min(wait_s, await self._poll_feed(row))
        return wait_s

    async def _poll_feed(self, row: FeedRow) -> float:
        config = models.load_permitted_config(row.settings, is_tenant=self._host.context.is_tenant)
        now_ms = self._host.context.env.now_ms()
        retry_s = min(config.interval_s, MAX_BUSY_RETRY_S)
        if 0 <= (waited_s := (now_ms - self._postponed_ms.get(row.name, 0)) / 1_000) < retry_s:
            return retry_s - waited_s
        request = self._requested_runs.get(row.name)
        if request is not None and request[0] is FeedTrigger.WEBHOOK:
            throttle_s = WEBHOOK_THROTTLE_S + (self._last_webhook_run_ms.get(row.name, 0) - now_ms) / 1_000
            if throttle_s > 0 and not row.paused:
                return min(config.interval_s, throttle_s)
            self._last_webhook_run_ms[row.name] = now_ms
        self._requested_runs.pop(row.name, None)
        if not row.paused or (request is not None and request[0] is FeedTrigger.MANUAL):
            trigger = await self._get_due_trigger(row, config) if request is None else request[0]
            if trigger is not None:
                self._start_run(row.name, trigger, accept=request is not None and request[1])
        return config.interval_s

    def _start_run(self, name: str, trigger: FeedTrigger, *, accept: bool) -> None:
        async def run() -> None:
            try:
                await self.run(name, trigger, accept=accept)
            except (FileStillChangingError, import_pipeline.ImportInProgressError):
                self._postponed_ms[name] = self._host.context.env.now_ms()
                # With any other trigger, the feed is still due.
                if trigger is FeedTrigger.MANUAL:
                    self._requested_runs[name] = trigger, accept
                elif trigger is FeedTrigger.WEBHOOK:
                    self.wake(name)
            except NodeError as error:
                log.info("Cannot read feed %s: %s", name, error)
            except Exception:  # a feed error must not stop the node
                log.exception("Feed %s failed", name)

        def on_done(_: asyncio.Task[None]) -> None:
            del self._runs[name]
            self._wake.set()

        self._runs[name] = asyncio.create_task(run(), name=f"feed {name}")
        self._runs[name].add_done_callback(on_done)

    async def _get_due_trigger(self, row: FeedRow, config: FeedConfig) -> FeedTrigger | None:
        now_ms = self._host.context.env.now_ms()
        if config.kind not in LOCAL_KINDS:
            return FeedTrigger.SCHEDULE if row.next_run_ms <= now_ms else None
        next_ms, previous = self._file_polls.get(row.name, (0, ""))
        if now_ms < max(next_ms, row.next_run_ms):
            return None
        fingerprint = await asyncio.to_thread(file_source.get_fingerprint, config)
        self._file_polls[row.name] = now_ms + config.interval_s * 1_000, fingerprint
        # Unchanged for two polls, so the file is completely written.
        return (
            FeedTrigger.FILE_CHANGE if fingerprint not in (row.source_version, "") and fingerprint == previous else None
        )

    # Sales write-back

    async def queue_sale(self, sku: str, location: str, change: int, *, reference: str) -> bool:
        """Queue a stock change for the system that a listing came from: -2 for two sold, 2 for two returned.

        Returns False if no feed owns the listing. Delivery is retried in the background; `reference` is the idempotency
        key. A caller with an open transaction should instead use `tx.table(FeedSaleTable).add`.
        """
        now_ms = self._host.context.env.now_ms()
        return await self._host.write(lambda tx: tx.table(FeedSaleTable).add(reference, sku, location, change, now_ms))

    async def report_sale(self, request: ReportFeedSale) -> FeedSaleView:
        """Queue a sale for a feed's source system and wait briefly for the first attempt. Raises NotFoundError."""
        name = request.name
        sku = request.sku
        origin = await self._host.read(lambda tx: tx.table(FeedTable).get_origin(sku))
        if origin is None or origin[0] != name:
            raise NotFoundError("Feed '{name}' has not imported a listing with SKU '{sku}'.", name=name, sku=sku)
        reference = request.reference or self._host.context.env.random_bytes(16).hex()
        await self.queue_sale(sku, request.location, -request.quantity, reference=reference)
        sale = await self.sales.wait_for_attempt(reference, SALE_REPORT_TIMEOUT_S)
        assert sale is not None
        return build_sale_view(sale)

    # Running a feed

    async def run(
        self, name: str, trigger: FeedTrigger, *, dry_run: bool = False, accept: bool = False
    ) -> FeedRunResult:
        """Fetch a feed's source, publish the changes and return the log entry.

        A dry run changes nothing, not even the log. `accept` confirms the changes that the safety checks last blocked.
        Raises NotFoundError, or FileStillChangingError or ImportInProgressError if it should be tried again later.
        """
        async with self._feed_locks[name]:
            row = await self._host.read(require_feed, name)
            await self._host.read(destinations.require_confirmed, get_feed_key(row))
            pending = row.pending_confirmation
            accepted = FeedImpact(**json.loads(pending)) if accept and pending else None
            started_ms = self._host.context.env.now_ms()
            run = FeedRunResult(started_ms, trigger)
            try:
                run, row = await self._sync(row, run, accepted=accepted, dry_run=dry_run)
            except (FileStillChangingError, import_pipeline.ImportInProgressError, StorageError):
                raise
            except Exception as error:
                run = structs.replace(run, status=FeedRunStatus.FAILED, error_message=_describe_failure(name, error))
                if models.parse_feed_config(row.settings).kind not in FILE_KINDS:
                    row = replace(row, source_version="")  # the shop's state is unknown, so do a full sync next time
            run = structs.replace(run, duration_ms=self._host.context.env.now_ms() - started_ms)
            if not dry_run:
                await self._host.write(lambda tx: _record_run(tx, row, run))
            return run

    async def _sync(
        self, row: FeedRow, run: FeedRunResult, *, accepted: FeedImpact | None, dry_run: bool
    ) -> tuple[FeedRunResult, FeedRow]:
        context = self._host.context
        config = models.load_permitted_config(row.settings, is_tenant=context.is_tenant)
        secrets = credentials.decrypt_secrets(context, config, row.secret)
        currency = config.currency or context.config.currency
        # A manual run reads the source even if it is unchanged.
        checkpoint = "" if run.trigger is FeedTrigger.MANUAL else row.source_version
        with tempfile.TemporaryDirectory(prefix="coopnode-feed-") as directory:
            now_ms = context.env.now_ms()
            fetched = await fetch_source(self._client, config, secrets, checkpoint, Path(directory), now_ms, currency)
            if fetched is None:  # unchanged, so any pending confirmation still applies
                if row.pending_confirmation:
                    run = structs.replace(run, status=FeedRunStatus.NEEDS_CONFIRMATION, error_message=row.last_error)
                elif (last := await self._host.read(lambda tx: get_last_run(tx, row.name))) and last.invalid:
                    run = structs.replace(
                        run, invalid=last.invalid, bad_rows=last.bad_rows, error_message=last.error_message
                    )
                return run, row
            async with self._apply_lock:
                with import_pipeline.acquire_import_lock(context.data_dir):
                    plan = await self._import_and_apply(
                        config, run, fetched, currency, accepted=accepted, dry_run=dry_run
                    )
        if plan.run.status is not FeedRunStatus.NEEDS_CONFIRMATION:
            return plan.run, replace(row, source_version=fetched.checkpoint, pending_confirmation=None)
        if plan.run.is_incremental:  # an incremental sync looks suspicious; verify with a full sync
            return await self._sync(replace(row, source_version=""), run, accepted=accepted, dry_run=dry_run)
        new_checkpoint = fetched.checkpoint if fetched.shop_sync is None else ""
        return plan.run, replace(
            row, source_version=new_checkpoint, pending_confirmation=json.dumps(asdict(plan.impact))
        )

    async def _import_and_apply(
        self,
        config: FeedConfig,
        run: FeedRunResult,
        fetched: FetchResult,
        currency: str,
        *,
        accepted: FeedImpact | None,
        dry_run: bool,
    ) -> FeedPlan:
        """Import the fetched file into a staging area, then publish or discard the changes."""
        context = self._host.context
        await self._host.run_action(lambda tx: import_operations.begin_import(tx, context, BeginImport()))
        try:
            reading, foreign_count = await self._stage(config.name, fetched, currency)
            doubts = [*await asyncio.to_thread(reading.ask), ask_about_layout(reading.layout_id)] if reading else []
            check_unchanged(config, fetched)
            find_unchanged = reimport_protection.find_unchanged_records
            if reading and (unchanged := await self._host.read(find_unchanged, context, reading.format_name)):
                await self._host.write(reimport_protection.keep_published_records, context, unchanged)
            deduction = SalesDeduction(
                config.name, run.started_at_ms, member_id=context.member_id, policy=config.get_sales_policy()
            )
            await self._host.read(deduction.adjust_draft, context.import_draft)
            plan = await self._host.read(
                lambda tx: plan_feed_run(tx, context, config, run, fetched, doubts, accepted=accepted, dry_run=dry_run)
            )
            if plan.can_publish:
                await apply_feed_plan(self._host, config, fetched, plan, deduction)
            else:
                await self._clear_draft()
            return replace(plan, run=structs.replace(plan.run, foreign_records=foreign_count))
        except BaseException:
            await self._clear_draft()
            raise

    async def _stage(self, name: str, fetched: FetchResult, currency: str) -> tuple[FileReading | None, int]:
        """Add the source's records to the draft. Return the reading of its file, and how many other feeds own."""
        context = self._host.context
        reading = None
        foreign_count = 0

        def add_rows(tx: Transaction, rows: list[import_pipeline.EncodedRecord]) -> int:
            own_rows = tx.table(FeedTable).drop_foreign_records(name, rows)
            return len(rows) - import_operations.add_import_rows(tx, context, AddImportRows(own_rows)).records

        if fetched.shop_sync is None:
            from coopnode.shop.imports.review import FileReading  # loads every format

            country = await self._host.read(get_shop_country, context)
            options = import_pipeline.ImportOptions(
                currency, fetched.format_name, is_currency_stated=currency != context.config.currency
            )
            now_ms = context.env.now_ms()
            reading = await asyncio.to_thread(
                FileReading, context.data_dir, fetched.file, options, country, fetched.report, now_ms
            )
        batches = import_pipeline.batch_records(read_shop_records(fetched.file) if reading is None else reading.records)
        while batch := await asyncio.to_thread(next, batches, None):
            foreign_count += await self._host.write(add_rows, batch)
        return reading, foreign_count

    async def _clear_draft(self) -> None:
        await self._host.write(lambda _: self._host.context.import_draft.clear())  # after any batch being added


def _describe_failure(name: str, error: Exception) -> Message:
    """Return a message that is safe to store, because it contains neither the shop's response nor its URL."""
    if isinstance(error, NodeError | UnreadableFileError):
        return error.message
    log.error("Feed %s failed", name, exc_info=error)
    return Message(
        "Unexpected {error}. If this goes on, report the error in the node's log.", error=type(error).__name__
    )


def _list_confirmed_feeds(tx: Transaction) -> list[FeedRow]:
    return [row for row in tx.table(FeedTable).list_all() if not destinations.is_paused(tx, get_feed_key(row))]


def _record_run(tx: Transaction, row: FeedRow, run: FeedRunResult) -> None:
    """Log a feed's sync and schedule the next one."""
    current = tx.table(FeedTable).get(row.name)
    if current is None:
        return  # removed during the run
    config = models.parse_feed_config(row.settings)
    failures = current.failures + 1 if run.status is FeedRunStatus.FAILED else 0
    wait_s = config.interval_s
    if failures:
        wait_s = int(min(max(wait_s, MINUTE_S) * 2 ** min(failures - 1, 10), MAX_BACKOFF_S))
    finished_ms = run.started_at_ms + run.duration_ms
    # Local files have their own polling schedule, but failures still back off.
    next_ms = finished_ms + wait_s * 1_000 if failures or config.kind not in LOCAL_KINDS else 0
    previous = get_last_run(tx, row.name)
    is_repeat = (
        run.status is not FeedRunStatus.PUBLISHED
        and previous is not None
        and (previous.status, previous.error_message) == (run.status, run.error_message)
    )
    tx.table(FeedTable).save(
        replace(
            current,
            source_version=row.source_version,
            pending_confirmation=row.pending_confirmation,
            failures=failures,
            next_run_ms=next_ms,
            last_error=run.error_message,
        )
    )
    tx.table(FeedTable).add_run(row.name, run.started_at_ms, run.to_log_entry(), replaces_last=is_repeat)
