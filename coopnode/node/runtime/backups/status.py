"""What the operator is told about backups and restores. It is kept in a file, so a stopped node can report it too."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

import msgspec
from msgspec.structs import replace

from coopnode.common.data_dir import DataDirectory, mkdir_durably
from coopnode.common.i18n import Message
from coopnode.common.money import format_milli
from coopnode.node.governance.labels import format_duration
from coopnode.node.runtime.backups import hooks
from coopnode.node.runtime.backups.models import BackupCopy, BackupFinding, BackupProgress, BackupReport
from coopnode.node.state import fork_report, restore_detection, sheet_replacement, suspect_threads
from coopnode.node.state.context import NodeContext
from coopnode.node.state.hooks import count_sales, find_order
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import Transaction
from coopnode.node.storage.change_log import ChangeLog
from coopnode.protocol.durations import DAY_MS, HOUR_MS, MINUTE_MS

NO_ANSWER = "it does not answer"
MAX_AGE_MS = HOUR_MS
"""An older copy counts as a problem."""
MAX_LAG_MS = MINUTE_MS
"""While the newest copy is younger, only the running node knows whether it lacks an order."""
GAP_NOTICE_MS = 14 * DAY_MS
SHEET_TEST_INTERVAL_MS = 365 * DAY_MS
_SHEET_TESTED_KEY = "sheet_tested_ms"
_MAX_LISTED_ORDERS = 50
_MAX_COUNTED_ORDERS = 1_000


def load_progress(data_dir: DataDirectory) -> BackupProgress:
    """Return what the running node last saved."""
    try:
        return msgspec.json.decode((data_dir.backup_log / "progress.json").read_bytes(), type=BackupProgress)
    except (OSError, msgspec.DecodeError):
        return BackupProgress()


def save_progress(data_dir: DataDirectory, progress: BackupProgress) -> None:
    """Replace the saved progress. Raises OSError."""
    mkdir_durably(data_dir.backup_log, mode=0o700)
    partial = data_dir.backup_log / "progress.part"
    partial.write_bytes(msgspec.json.encode(progress))
    partial.replace(partial.with_suffix(".json"))


def get_sheet_tested_ms(tx: Transaction) -> int:
    """Return when the recovery sheet was last known to work, or 0 before the node's first run."""
    return tx.meta.get_int(_SHEET_TESTED_KEY)


def record_sheet_test(tx: Transaction, now_ms: int) -> None:
    """Record that the recovery sheet is at hand and works."""
    tx.meta.set_int(_SHEET_TESTED_KEY, now_ms)
    sheet_replacement.forget_refusal(tx)


def build_backup_report(tx: Transaction, data_dir: DataDirectory, now_ms: int) -> BackupReport:
    """Return the report. Its first finding is about the newest copy."""
    progress = load_progress(data_dir)
    copies = progress.copies
    remote = [copy for copy in copies if 0 < copy.current_at_ms < now_ms + MAX_AGE_MS and not copy.is_on_same_disk]
    newest_ms = max((copy.current_at_ms for copy in remote), default=None)
    unprotected_count = 0
    if not ChangeLog(tx.connection).is_supported:
        text = Message("This shop's data is in PostgreSQL, which other members do not back up.")
        findings = [BackupFinding("postgresql", "note", text, Message("Use PostgreSQL's continuous archiving."))]
    else:
        if progress.is_lagging or (newest_ms or 0) < now_ms - MAX_LAG_MS:
            unprotected_count = sum(count_sales.run(tx, updated_since_ms=newest_ms, limit=_MAX_COUNTED_ORDERS))
        findings = [_describe_progress(progress, _describe_copies(remote, now_ms), unprotected_count)]
    for copy in copies:
        if copy.member and copy.problem == NO_ANSWER and now_ms < progress.behind_since_ms + MINUTE_MS:
            continue  # After a start, the first attempt comes before the first connection.
        if copy.problem and (not copy.member or all(other.problem for other in remote) or findings[0].severity != "ok"):
            text = Message("Backing up to {place} failed: {reason}.", place=copy.label, reason=copy.problem)
            findings.append(BackupFinding("store_failed", "note", text))
    periods_ms = restore_detection.list_missing_periods(tx)
    period_ms = periods_ms[-1] if periods_ms else None
    if period_ms is not None and now_ms < period_ms[1] + GAP_NOTICE_MS:
        findings += (describe_missing_period(*period) for period in periods_ms if now_ms < period[1] + GAP_NOTICE_MS)
    findings += _describe_suspect_orders(tx, now_ms)
    if 0 < get_sheet_tested_ms(tx) <= now_ms - SHEET_TEST_INTERVAL_MS:
        text = Message("It is time for the yearly test of your recovery sheet.")
        advice = Message("Enter its key under Settings → Backups, or run `coopnode backup --test`.")
        findings.append(BackupFinding("sheet_test_due", "note", text, advice))
    return BackupReport(copies, newest_ms, findings, period_ms, unprotected_count)


def build_shop_report(tx: Transaction, context: NodeContext) -> BackupReport:
    """Like `build_backup_report`, and also say what a recovery has not brought back."""
    context.wakeups.notify(NodeChange.BACKUP_REPORT)
    report = build_backup_report(tx, context.data_dir, context.env.now_ms())
    report.findings.extend(filter(None, hooks.check_recovery.run(tx, context)))
    return report


def _describe_progress(progress: BackupProgress, newest: BackupFinding, unprotected_count: int) -> BackupFinding:
    """Add to the finding about the *newest* copy that the backup has stopped, and what it lacks."""
    finding = newest
    if progress.problem:
        text = Message("The backup has stopped: {reason:sentence}", reason=progress.problem)
        finding = BackupFinding("stopped", "error", text, Message("Check the free space on this machine's disk."))
    elif progress.is_stopped:
        text = Message("The backup has been stopped since {time:datetime}.", time=progress.behind_since_ms)
        advice = Message("Ask the members who keep it to start their nodes or make room, or set a backup directory.")
        finding = BackupFinding("stopped", "error", text, advice)
    if not unprotected_count:
        return finding
    count = f"{unprotected_count}+" if unprotected_count == _MAX_COUNTED_ORDERS else unprotected_count
    text = Message("{state} Orders without a backup: {count}.", state=finding.text, count=count)
    if finding.severity == "ok":
        return BackupFinding("unprotected_orders", "note", text)
    return replace(finding, text=text)


def _describe_copies(copies: Sequence[BackupCopy], now_ms: int) -> BackupFinding:
    advice = Message(
        "Set a backup directory on another disk or S3 storage. While you are a member of a co-op, it is enough to keep "
        "this node and another member's running."
    )
    if not copies:
        return BackupFinding(
            "no_copy",
            "note",
            Message("There is no backup off this machine. If its disk fails, orders and invoices are lost."),
            advice,
        )
    newest_ms = max(copy.current_at_ms for copy in copies)
    age_ms = max(now_ms - newest_ms, 1_000)
    unit_ms = next(unit_ms for unit_ms in (DAY_MS, HOUR_MS, 60_000, 1_000) if age_ms >= unit_ms)
    text = Message(
        "The newest backup off this machine is {age} old and is kept by {places}.",
        age=format_duration(age_ms - age_ms % unit_ms),
        places=", ".join(sorted(copy.label for copy in copies if copy.current_at_ms == newest_ms)),
    )
    return (
        BackupFinding("current", "ok", text) if age_ms < MAX_AGE_MS else BackupFinding("outdated", "note", text, advice)
    )


def _describe_suspect_orders(tx: Transaction, now_ms: int) -> Iterator[BackupFinding]:
    thread_ids = suspect_threads.list_recent(tx, now_ms)
    orders = (find_order.run_until_result(tx, thread_id) for thread_id in thread_ids)
    if numbers := sorted(order.number for order in orders if order and order.number):
        listed = ", ".join(numbers[:_MAX_LISTED_ORDERS]) + ", …" * (len(numbers) > _MAX_LISTED_ORDERS)
        text = Message("A thief may have changed these orders with your keys: {numbers}.", numbers=listed)
        advice = Message("Each has a warning that says what to check.")
        yield BackupFinding("suspect_orders", "note", text, advice)


def describe_conflicts(tx: Transaction) -> Iterator[Message]:
    """Name the orders that need a look because two copies of this shop did not know of each other."""
    report = fork_report.load_report(tx)
    for number, order_ids in report.duplicate_numbers.items():
        orders = _name_orders(tx, order_ids)
        yield Message("The number {number} was used twice, in the orders {orders}.", number=number, orders=orders)
    for sku, product in report.oversold.items():
        yield Message(
            "{quantity} more of '{sku}' were sold than were in stock. Check the orders {orders}.",
            quantity=format_milli(product.missing_milli),
            sku=sku,
            orders=_name_orders(tx, product.orders),
        )
    if report.changed_twice:
        orders = _name_orders(tx, report.changed_twice)
        yield Message(
            "Both copies changed the orders {orders}. Check their history and the stock of their products.",
            orders=orders,
        )
    if report.counted_once:
        yield Message(
            "Both copies recorded the same money or goods in the orders {orders}. It counts once: if it really "
            "happened twice, record it again.",
            orders=_name_orders(tx, report.counted_once),
        )
    for voided, other in report.voided_invoices.items():
        yield Message(
            "Both copies invoiced the same goods. {voided} was voided with a credit note, and {other} stands.",
            voided=voided,
            other=other,
        )
    for number, order_id in report.unrecorded_invoices.items():
        yield Message(
            "One copy issued {number}, which no longer fits the order {order}. It stays on file: correct your books, "
            "and tell the buyer.",
            number=number,
            order=_name_orders(tx, [order_id]),
        )
    if report.doubtful_records:
        yield Message(
            "Merging the other copy may have undone changes to {names}. Check their prices and stock.",
            names=", ".join(report.doubtful_records),
        )


def _name_orders(tx: Transaction, order_ids: Iterable[str]) -> str:
    """Name orders by number and by the start of their ID, which `coopnode order show` accepts and no two share."""
    names = []
    for order_id in order_ids:
        order = find_order.run_until_result(tx, bytes.fromhex(order_id))
        names.append(f"{order.number} ({order_id[:8]})" if order and order.is_sale and order.number else order_id[:8])
    return ", ".join(names)


def describe_missing_period(since_ms: int, until_ms: int) -> BackupFinding:
    """Say what a restore may have lost."""
    text = Message(
        "This shop was restored from a backup. Changes between {since:datetime} and {until:datetime} may be missing.",
        since=since_ms,
        until=until_ms + -until_ms % MINUTE_MS,  # Rounded up, because seconds are not shown.
    )
    if not since_ms:
        text = Message("This shop was recovered without a backup on {time:datetime}.", time=until_ms)
    advice = Message(
        "Check your email and bank statement for orders on your own site. Orders with other members come back, but "
        "may be missing from buyers' accounts and budgets. Orders and invoices continue in a new number series."
    )
    return BackupFinding("restored", "note", text, advice)
