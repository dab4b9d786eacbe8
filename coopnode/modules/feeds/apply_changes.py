"""Compare a feed's draft (its staged, unpublished records) with the catalog, run the safety checks and publish.

A feed changes or removes only the records that it imported. A product that cannot be read is not removed but paused: it
is taken off sale until it can be read again, because its old price and stock may be wrong.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain
from typing import TypeVar

import msgspec
from msgspec import structs

from coopnode.common.errors import NotFoundError
from coopnode.common.i18n import Message, join_sentences
from coopnode.modules.feeds.download import FetchResult
from coopnode.modules.feeds.models import CONFIRMED_DOUBTS_PREFIX, FeedConfig, MissingProductPolicy
from coopnode.modules.feeds.run_log import MAX_LOGGED_DETAILS, FeedRunResult, FeedRunStatus
from coopnode.modules.feeds.safety_checks import FeedImpact, check_impact
from coopnode.modules.feeds.shop_product_validator import get_product_id
from coopnode.modules.feeds.tables import FeedTable
from coopnode.modules.feeds.writeback.deductions import SalesDeduction
from coopnode.node.state.context import NodeContext
from coopnode.node.state.host import NodeHost
from coopnode.node.state.own_records import load_own_records
from coopnode.node.storage import Transaction
from coopnode.node.storage.import_draft import ImportDraft
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.shop.imports import operations as import_operations
from coopnode.shop.imports.diff import ImportDiff, RecordDiff
from coopnode.shop.imports.models import with_key
from coopnode.shop.imports.patches import WITHDRAWAL, decode_patch
from coopnode.shop.imports.pipeline import ImportReport
from coopnode.shop.imports.plan import ImportPlanner
from coopnode.shop.imports.rpc_schemas import CommitImport, ContinueImport, ImportStatus, PrepareImport, PreviewImport

RemovedKeys = list[tuple[str, bytes]]
"""(collection, key) of records that are no longer in the source."""
T = TypeVar("T")
STEP_RECORDS = 2_500
_PRICE_KEY = b"price_minor"
"""A byte string in every encoded listing that has a price. Searching for it is faster than decoding."""


@dataclass(frozen=True, slots=True)
class FeedPlan:
    """The changes that one sync of a feed would make, including those that the seller may have to confirm."""

    run: FeedRunResult
    impact: FeedImpact
    removed: RemovedKeys
    paused: list[bytes]
    """The keys of the listings to take off sale."""

    @property
    def can_publish(self) -> bool:
        """Whether the changes may be published: this is not a dry run, and they need no confirmation."""
        return self.run.status in (FeedRunStatus.PUBLISHED, FeedRunStatus.UNCHANGED)


def plan_feed_run(
    tx: Transaction,
    context: NodeContext,
    feed: FeedConfig,
    run: FeedRunResult,
    source: FetchResult,
    doubts: list[Message],
    *,
    accepted: FeedImpact | None,
    dry_run: bool,
) -> FeedPlan:
    """Compare a feed's staged records with the published catalog and run the safety checks. Writes nothing."""
    report = source.report
    is_incremental = source.shop_sync is not None and source.shop_sync.is_incremental
    removed = _find_removed(tx, context.import_draft, feed, source)
    removed_listings = [key for collection, key in removed if collection == LISTING]
    removed_skus = set(removed_listings)
    removed_locations = [
        key for collection, key in removed if collection == STOCK and _sku_from_key(key) not in removed_skus
    ]
    diff, impact = _compare_draft(tx, context, removed_listings, removed_locations)
    paused = _find_paused(tx, context, feed, source, removed_skus)
    previous_count = tx.table(FeedTable).count_owned_records(feed.name, LISTING)
    # An incremental sync sees only changed prices and quantities, so it can overestimate the impact but never
    # underestimate it. If it is held, a full sync decides.
    current_count = previous_count - len(removed_listings) if is_incremental else report.imported
    impact = replace(impact, before=previous_count, read=current_count, removed=len(removed_listings) + len(paused))
    preview = diff.to_preview()
    warnings = diff.list_feed_warnings(is_file=source.shop_sync is None)
    impact = replace(impact, doubts=list(map(_get_doubt_id, doubts)), warnings=list(map(_get_doubt_id, warnings)))
    confirmed = {*_load_confirmed_doubts(tx, feed), *((*accepted.doubts, *accepted.warnings) if accepted else ())}
    if not any(doubt_id.startswith(_LAYOUT_CHANGED) for doubt_id in confirmed):  # the first layout is no change
        doubts = [doubt for doubt in doubts if doubt.id != _LAYOUT_CHANGED]
    open_doubts = [doubt for doubt in doubts + warnings if _get_doubt_id(doubt) not in confirmed]
    reasons = [*open_doubts, *filter(None, [check_impact(impact, accepted)])]
    hold_reason = (None if is_incremental else _check_bad_rows(report)) or (
        join_sentences(reasons) if reasons else None
    )
    if dry_run:
        status = FeedRunStatus.DRY_RUN
    elif hold_reason or (is_incremental and _has_reassigned_skus(tx, feed, source)):
        status = FeedRunStatus.NEEDS_CONFIRMATION
    elif preview.new or preview.changed or preview.withdrawn or removed_listings or paused:
        status = FeedRunStatus.PUBLISHED
    else:
        status = FeedRunStatus.UNCHANGED
    warning = Message("Some products could not be read. Correct them in the source. The others were published.")
    run = structs.replace(
        run,
        status=status,
        read=report.imported,
        new=preview.new,
        changed=preview.changed,
        removed=len(removed_listings) + preview.withdrawn,
        paused=len(paused),
        invalid=report.invalid,
        skipped=report.skipped,
        is_incremental=is_incremental,
        error_message=hold_reason or (warning if report.invalid else None),
        bad_rows=report.bad_rows,
        differences=preview.differences,
    )
    return FeedPlan(run, impact, removed, paused)


async def apply_feed_plan(
    host: NodeHost, feed: FeedConfig, source: FetchResult, plan: FeedPlan, deduction: SalesDeduction
) -> None:
    """Publish a feed's draft like an imported file, in short transactions. Raises NodeError.

    Missing products are removed or marked sold out, as configured. A feed claims records only from the commit on, since
    it may later remove them. If a crash leaves some unclaimed, the run is repeated.
    """
    context = host.context
    remote_ids = {} if source.shop_sync is None else source.shop_sync.remote_ids

    async def run_step(step: Callable[[Transaction], T]) -> T:
        await host.yield_to_writers()
        return await host.run_action(step)

    def claim(start: int, tx: Transaction) -> None:
        if (table := tx.table(FeedTable)).get(feed.name) is not None:
            for collection, keys in unclaimed.items():
                table.claim_records(feed.name, collection, keys[start : start + STEP_RECORDS])
            table.set_remote_ids(
                feed.name, {sku: remote_ids[sku] for sku in skus[start : start + STEP_RECORDS] if sku in remote_ids}
            )

    def commit(tx: Transaction) -> ImportStatus:
        if tx.table(FeedTable).get(feed.name) is None:
            raise NotFoundError("The feed was removed during the run. Nothing was changed.")
        tx.table(FeedTable).release_records(feed.name, plan.removed)
        claim(0, tx)
        deduction.settle(tx, deduction.originals.items())  # also for the stock that this run leaves as it is
        confirmed = sorted(plan.impact.doubts)  # A question that goes away and comes back is asked again.
        tx.meta.set(CONFIRMED_DOUBTS_PREFIX + feed.name, json.dumps(confirmed).encode() if confirmed else None)
        request = CommitImport(plan_id, feed.name, source.report, b"", msgspec.msgpack.encode(deduction))
        return import_operations.commit_import(tx, context, request)

    def preview(tx: Transaction) -> tuple[str, dict[str, list[bytes]], list[str]]:
        deduction.adjust_draft(tx, context.import_draft)  # A sale may have made an outdated quantity seem unchanged.
        plan_id, keys = _preview_draft(tx, context, feed, source, plan, deduction)
        skus = dict.fromkeys(chain(map(bytes.decode, keys[LISTING]), remote_ids)) if remote_ids else ()
        return plan_id, keys, list(skus)

    plan_id, unclaimed, skus = await host.read(preview)
    while not await run_step(lambda tx: import_operations.prepare_import(tx, context, PrepareImport(plan_id)).is_ready):
        pass
    status = await run_step(commit)
    for start in range(STEP_RECORDS, max(len(skus), *map(len, unclaimed.values())), STEP_RECORDS):
        await run_step(partial(claim, start))
    while status.remaining_batches:
        status = await run_step(lambda tx: import_operations.continue_import(tx, context, ContinueImport()))


def _preview_draft(
    tx: Transaction,
    context: NodeContext,
    feed: FeedConfig,
    source: FetchResult,
    plan: FeedPlan,
    deduction: SalesDeduction,
) -> tuple[str, dict[str, list[bytes]]]:
    """Complete the draft. Return the ID of its plan, and the keys that the feed has yet to claim, by collection."""
    draft = context.import_draft
    unclaimed = {name: tx.table(FeedTable).list_unclaimed(feed.name, name, draft) for name in (LISTING, STOCK)}
    if plan.removed and source.shop_sync is None and _cannot_restore(draft):
        feed = structs.replace(feed, missing_policy=MissingProductPolicy.SOLD_OUT)
    removals = list(_removal_records(context, feed, plan.removed)) if plan.removed else []
    deduction.omitted = {key for collection, key, value in removals if collection == STOCK and value}
    draft.add([*removals, *((LISTING, key, WITHDRAWAL) for key in plan.paused)])
    return import_operations.preview_import(tx, context, PreviewImport()).plan_id, unclaimed


def ask_about_layout(layout_id: str) -> Message:
    """Return the question that holds a feed if it was last published with another layout."""
    return with_key(Message("The file's format, currency, tax basis or columns have changed."), layout_id)


_LAYOUT_CHANGED = ask_about_layout("").id


def _get_doubt_id(doubt: Message) -> str:
    """Identify a question regardless of the example that it quotes."""
    return f"{doubt.id} {doubt.values.get('key') or doubt.values.get('column', '')}"


def _load_confirmed_doubts(tx: Transaction, feed: FeedConfig) -> list[str]:
    return list(json.loads(tx.meta.get(CONFIRMED_DOUBTS_PREFIX + feed.name) or b"[]"))


def _find_removed(tx: Transaction, draft: ImportDraft, feed: FeedConfig, source: FetchResult) -> RemovedKeys:
    """Return the keys of previously imported records that are definitely no longer in the feed's source."""
    shop = source.shop_sync
    table = tx.table(FeedTable)
    policy = feed.missing_policy
    if policy is MissingProductPolicy.KEEP or (shop is not None and not shop.is_complete):
        return []
    if shop is None:
        is_kept = source.report.invalid or (policy is MissingProductPolicy.REMOVE and _is_price_list(draft))
        return [] if is_kept else table.list_missing_from_draft(feed.name, draft)
    removed = table.list_missing_from_draft(feed.name, draft)
    if shop.errors:  # A product that cannot be parsed still exists.
        protected_skus = table.get_keys_for_products(feed.name, set(map(get_product_id, shop.errors)))
        removed = [entry for entry in removed if _sku_from_key(entry[1]) not in protected_skus]
    if not shop.is_incremental:
        return removed
    synced_skus = table.get_keys_for_products(feed.name, shop.product_ids)
    return [entry for entry in removed if _sku_from_key(entry[1]) in synced_skus]


def _is_price_list(draft: ImportDraft) -> bool:
    """Return whether the draft has neither names nor stock, so that it says nothing about what is missing from it."""
    return _lacks_titles(draft) and not draft.count(STOCK)


def _cannot_restore(draft: ImportDraft) -> bool:
    """Return whether the draft has rows, but none with the name and price that put a product back on sale."""
    has_rows = bool(draft.count(STOCK))
    for _, _, value in draft.iter_records(LISTING):
        if value is None:
            return False
        patch = decode_patch(value)
        if patch.has_title and (_PRICE_KEY in patch.fields or patch.dated_prices or patch.complete_fields):
            return False
        has_rows = True
    return has_rows


def _lacks_titles(draft: ImportDraft) -> bool:
    """Return whether the draft has listings, but no names."""
    has_rows = False
    for _, _, value in draft.iter_records(LISTING):
        if value is None or decode_patch(value).has_title:
            return False
        has_rows = True
    return has_rows


def _find_paused(
    tx: Transaction, context: NodeContext, feed: FeedConfig, source: FetchResult, removed: set[bytes]
) -> list[bytes]:
    """Return the keys of the published listings that the source has, but that are unreadable or not for sale there."""
    shop = source.shop_sync
    stream = StreamId(context.member_id, STREAM_PUBLIC)
    if shop is None and (not source.report.invalid or feed.missing_policy is MissingProductPolicy.KEEP):
        return []
    # An unreadable row of a file has no reliable SKU, so it may be any of the missing products.
    absent = tx.table(FeedTable).list_missing_from_draft(feed.name, context.import_draft)
    missing = {key for collection, key in absent if collection == LISTING} - removed
    if missing and shop is not None:
        missing &= tx.table(FeedTable).get_keys_for_products(feed.name, shop.product_ids)
    return sorted(load_own_records(tx, stream, LISTING, list(missing)))


def _has_reassigned_skus(tx: Transaction, feed: FeedConfig, source: FetchResult) -> bool:
    """Return whether a product took over the SKU of another product that this incremental sync did not fetch.

    A full sync is then needed.
    """
    assert source.shop_sync is not None
    for sku, remote_id in source.shop_sync.remote_ids.items():
        origin = tx.table(FeedTable).get_origin(sku)
        if origin is None or origin[0] != feed.name or origin[1] == remote_id:
            continue
        if get_product_id(origin[1]) not in source.shop_sync.product_ids:
            return True
    return False


def _sku_from_key(key: bytes) -> bytes:
    """Return the SKU in a listing or stock key."""
    return key.partition(b"\0")[0]


def _check_bad_rows(report: ImportReport) -> Message | None:
    """Return a reason to block a sync if most rows are invalid, which suggests that the format has changed."""
    rows = report.imported + report.invalid
    if report.invalid * 2 <= rows:
        return None
    return Message("{count} of {total} rows could not be read.", count=report.invalid, total=rows)


def _compare_draft(
    tx: Transaction, context: NodeContext, removed: list[bytes], removed_locations: list[bytes]
) -> tuple[ImportDiff, FeedImpact]:
    """Compare a feed's imported, unpublished records with the catalog.

    Returns the differences, and the counts that the safety checks need. `removed_locations` has the keys of removed
    stock records whose listings still exist.
    """
    stream = StreamId(context.member_id, STREAM_PUBLIC)
    diff = ImportDiff(MAX_LOGGED_DETAILS)
    priced = 0
    price_drops = 0
    price_rises = 0
    planner = ImportPlanner(tx, context)
    for pair in planner.diff_listings():
        diff.add_listing(pair)
        if pair.published == pair.drafted:
            priced += pair.drafted is not None and _PRICE_KEY in pair.drafted
            continue
        before = _decode_price(pair.key, pair.published)
        after = _decode_price(pair.key, pair.drafted)
        if before and after and before[1] == after[1]:
            priced += 1
            price_drops += 0 < before[0] >= 10 * after[0]
            price_rises += 0 < 10 * before[0] <= after[0]
    for key in removed:
        published = tx.catalogs.get(stream, LISTING, key)
        if published is not None:
            diff.add_listing(RecordDiff(key, published, None, is_in_draft=False))
    stocked = sold_out = 0
    quantities = (RecordDiff(key, tx.catalogs.get(stream, STOCK, key), None) for key in removed_locations)
    for pair in chain(planner.diff_stock(), quantities):
        diff.add_stock(pair)
        if _has_stock(pair.key, pair.published):
            stocked += 1
            sold_out += not _has_stock(pair.key, pair.drafted)
    planner.report_similar_skus(diff)
    return diff, FeedImpact(
        priced=priced, price_drops=price_drops, price_rises=price_rises, stocked=stocked, sold_out=sold_out
    )


def _has_stock(key: bytes, value: bytes | None) -> bool:
    stock = {} if value is None else records.decode_record(STOCK, key, value)
    return bool(stock.get("quantity_milli") or stock.get("available"))


def _decode_price(key: bytes, value: bytes | None) -> tuple[int, str] | None:
    listing = {} if value is None else records.decode_listing(key, value)
    return (listing["price_minor"], listing["currency"]) if "price_minor" in listing else None


def _removal_records(
    context: NodeContext, feed: FeedConfig, removed: RemovedKeys
) -> Iterator[tuple[str, bytes, bytes | None]]:
    """Yield the catalog changes for listings and stock that have left the feed's source.

    Sources omit what is sold out or out of season. A product is therefore only taken off sale, and never deleted.
    """
    draft = context.import_draft
    listing_keys = {key for collection, key in removed if collection == LISTING}
    stated_skus = {_sku_from_key(key) for _, key, _ in draft.iter_records(STOCK)}
    present_skus = stated_skus.union(key for _, key, _ in draft.iter_records(LISTING))
    sold_out_skus = set()
    for key in (key for collection, key in removed if collection == STOCK):
        sku = _sku_from_key(key)
        if sku in present_skus or key != records.make_stock_key(sku.decode()):
            yield STOCK, key, None  # The source no longer counts this product or location.
        elif sku not in listing_keys:
            sold_out_skus.add(sku)  # The feed has only its stock. Without that, it would sell without limit.
    if feed.missing_policy is MissingProductPolicy.REMOVE:
        yield from ((LISTING, key, WITHDRAWAL) for key in sorted(listing_keys))
    else:
        sold_out_skus |= listing_keys - stated_skus
    zero_stock = records.encode_record(
        STOCK, records.make_stock_key("x"), {"quantity_milli": 0, "updated_at_ms": context.env.now_ms()}
    )
    yield from ((STOCK, records.make_stock_key(sku.decode()), zero_stock) for sku in sorted(sold_out_skus))
