"""Read-only, offline checks of a data directory, safe to run while the node is running.

A failing check does not prevent the others, and the total run time can be bounded.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress

from msgspec import Struct

from coopnode.common import config
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.node.catalog.search.index import CorruptIndexError, IndexFormatError, SearchIndex
from coopnode.node.p2p.cut_off import get_cut_off_since_ms
from coopnode.node.runtime.backups.status import build_backup_report
from coopnode.node.runtime.control_client import SocketRpcClient
from coopnode.node.runtime.doctor import integrity_checks
from coopnode.node.runtime.doctor.models import (
    CheckResult,
    CheckStatus,
    error_result,
    finding_result,
    note_result,
    ok_result,
)
from coopnode.node.runtime.recovery.destinations import REVIEW_ADVICE, diagnose_destinations
from coopnode.node.state import fork_report, high_water_mark, keystore
from coopnode.node.state.business_clock import get_known_time_ms
from coopnode.node.state.consensus import block_dates
from coopnode.node.state.destinations import StoppedShop
from coopnode.node.state.keystore import MemberKeys, WrongPassphraseError
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.state.publisher import HaltReason
from coopnode.node.state.trading_names import TradingNames
from coopnode.node.storage import StorageError, Transaction, integrity
from coopnode.node.storage.database import IncompatibleSchemaError
from coopnode.node.storage.engines import open_read_only
from coopnode.protocol.catalog import head
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS
from coopnode.protocol.p2p.items import ItemKind

MIN_FREE_MB = 100
"""With less free space, the node may soon stop."""
MAX_CLOCK_LAG_MS = 10 * 60 * 1000
"""How far the clock may lag behind the latest data received from peers, allowing for clock skew."""
TABLE_LABELS = {
    "outbox": "messages",
    "messaging_keys": "message keys",
    "gossip_items": "members' signed items",
    "blocks": "the chain",
    "room_entries": "goal rooms",
    "chunks": "catalogs",
    "chunk_entries": "catalogs",
    "chunk_bodies": "catalogs",
    "recent_records": "catalogs",
    "pending_edits": "unpublished listings",
    "pending_blocks": "unpublished listings",
    "import_blobs": "unpublished listings",
    "poll_archive": "the vote archive",
    "meta": "settings",
}
"""User-facing labels for the tables whose own names would not do."""
SHARED_TABLES = frozenset({*integrity.LARGE_TABLES, "streams", "collections", "blocks", "peer_cursors"})
"""Other members' nodes supply these again. The other tables have rows that only a backup has."""
REPAIR_ADVICE = "Stop the node and run `coopnode recover`."


class DoctorReport(Struct, frozen=True):
    """The check results, plus data needed by the network checks and by repair."""

    results: tuple[CheckResult, ...]
    keys: MemberKeys | None
    """None if the key file is encrypted or damaged."""
    peer_urls: tuple[str, ...] = ()
    """Known URLs of other members' nodes."""
    cut_off_since_ms: int | None = None
    """Since when the node has been cut off from the co-op, as it last recorded."""
    has_other_members: bool = False
    stored_alerts: tuple[CheckResult, ...] = ()
    """Problems that a running node reports itself."""

    @property
    def errors(self) -> list[CheckResult]:
        """The checks that failed."""
        return [result for result in self.results if result.status is CheckStatus.ERROR]

    @property
    def has_lost_private_data(self) -> bool:
        """Whether data is damaged that other members cannot supply, such as settings or users."""
        return any(error.is_repairable and error.component == "database" for error in self.errors)

    @property
    def is_healthy(self) -> bool:
        """Whether no check failed."""
        return not self.errors


def run_checks(
    data_dir: DataDirectory, env: Environment, passphrase: str | None, timeout_s: float | None
) -> DoctorReport:
    """Run all checks, limiting the database checks to about `timeout_s` (None for no limit)."""
    deadline_ms = None if timeout_s is None else env.monotonic_ms() + timeout_s * 1000
    results = [*_check_directory(data_dir), _check_settings(data_dir)]
    keys, key_result = _check_keys(data_dir, passphrase)
    results.append(key_result)
    urls: list[str] = []
    alerts: list[CheckResult] = []
    cut_off_since_ms = None
    has_other_members = False
    database_url = _get_database_url(data_dir)
    if database_url or data_dir.database.exists():

        def is_timed_out() -> bool:
            return deadline_ms is not None and env.monotonic_ms() > deadline_ms

        try:
            with open_read_only(data_dir.database, database_url) as tx:
                integrity.check_version(tx)
                coop, last_valid_slot = integrity_checks.verify_chain(tx)
                results += _check_database(tx, keys, coop, last_valid_slot, is_timed_out)
                results += _check_high_water_mark(data_dir, tx, keys)
                results += _check_clock(tx, env)
                if keys is not None:
                    results += integrity_checks.check_images(data_dir, tx, keys.identity.member_id, is_timed_out)
                urls = get_peer_urls(tx, None if keys is None else keys.identity.member_id)
                with suppress(*integrity.CORRUPTION_ERRORS):  # reported by the checks above
                    cut_off_since_ms = get_cut_off_since_ms(tx)
                    has_other_members = coop is not None and len(coop.state.current) > 1
                    results += _check_jobs(tx, coop)
                    backup = build_backup_report(tx, data_dir, env.now_ms())
                    results += (finding_result("backup", finding) for finding in backup.findings)
                    results += _check_destinations(tx, data_dir)
                    alerts += _list_stored_alerts(tx, coop, env)
        except StorageError as error:
            is_repairable = not (isinstance(error, IncompatibleSchemaError) or database_url)
            message = f"The database {data_dir.database} is unreadable." if is_repairable else str(error)
            results.append(
                error_result("database", message, REPAIR_ADVICE if is_repairable else "", is_repairable=is_repairable)
            )
    elif data_dir.high_water.exists():
        message = f"The database {data_dir.database} is missing, but this node has published before."
        results.append(error_result("database", message, REPAIR_ADVICE))
    else:
        results.append(note_result("database", "There is no database yet.", "It is created when the node first runs."))
    results += _check_search_index(data_dir)
    return DoctorReport(tuple(results), keys, tuple(urls), cut_off_since_ms, has_other_members, tuple(alerts))


def _check_destinations(tx: Transaction, data_dir: DataDirectory) -> list[CheckResult]:
    try:
        paused = diagnose_destinations(tx, StoppedShop(data_dir, config.load_config(data_dir.config)))
    except NodeError:  # reported by the check of the settings
        return []
    return [] if paused is None else [note_result("destinations", str(paused.text), str(REVIEW_ADVICE))]


def _check_jobs(tx: Transaction, coop: LocalCoopView | None) -> Iterator[CheckResult]:
    for kind, count in tx.jobs.count_failing().items():
        for job in tx.jobs.list_failing(1, kind=kind):
            origin = job.origin or "this node"
            if job.member_id and coop is not None:
                names = TradingNames(coop.state, tx.predecessors.get_member_names(), coop.genesis.time_ms)
                origin = names.get_name(job.member_id)
            message = f"Failed '{kind}' jobs: {count:,}. The latest is from {origin}: {job.cause}"
            yield error_result("jobs", message, "See `coopnode job list`, then retry or discard them.")


def _check_directory(data_dir: DataDirectory) -> Iterator[CheckResult]:
    if not os.access(data_dir.path, os.W_OK):
        advice = "Check its owner and whether the disk is mounted read-only."
        yield error_result("data_dir", f"{data_dir.path} is not writable.", advice)
    free_mb = data_dir.get_free_bytes() // 1_000_000
    if free_mb < MIN_FREE_MB:
        message = f"Only {free_mb:,} MB of disk space is free."
        yield error_result("disk", message, "Free some disk space. The node will resume automatically.")
    else:
        yield ok_result("disk", f"{free_mb:,} MB of disk space is free.")


def _check_settings(data_dir: DataDirectory) -> CheckResult:
    try:
        config.load_config(data_dir.config)
    except NodeError as error:
        return error_result("settings", str(error), f"Correct {data_dir.config} and restart the node.")
    return ok_result("settings", "The settings are valid.")


def _get_database_url(data_dir: DataDirectory) -> str:
    try:
        return config.load_config(data_dir.config).database_url
    except NodeError:
        return ""  # reported by `_check_settings`


def _check_keys(data_dir: DataDirectory, passphrase: str | None) -> tuple[MemberKeys | None, CheckResult]:
    """Check the key file and return the keys if they can be loaded."""
    if not data_dir.keys.exists():
        message = f"The key file {data_dir.keys} is missing."
        return None, error_result("keys", message, REPAIR_ADVICE)
    try:
        keys = keystore.load_keys(data_dir.keys, passphrase)
    except WrongPassphraseError as error:
        if passphrase is None:
            return None, ok_result(
                "keys", "The key file is encrypted. Provide its passphrase to check the contents too."
            )
        return None, error_result("keys", str(error), "Provide the correct passphrase.")
    except NodeError as error:
        return None, error_result("keys", str(error), REPAIR_ADVICE)
    if _is_key_file_exposed(data_dir):
        advice = (
            f"Restrict access with `chmod 700 {data_dir.path}`. If another user may have read it, replace the "
            "keys with `coopnode key rotate`."
        )
        return keys, error_result("keys", "Other users on this machine can read the key file.", advice)
    return keys, ok_result("keys", "The key file is intact.")


def _is_key_file_exposed(data_dir: DataDirectory) -> bool:
    """Return whether the group or other users can read the key file."""
    # aligns the file's read bits (4) with the directory's execute bits (1)
    access_bits = data_dir.path.stat().st_mode & (data_dir.keys.stat().st_mode >> 2)
    return bool(access_bits & 0o011)


def _check_database(
    tx: Transaction,
    keys: MemberKeys | None,
    coop: LocalCoopView | None,
    last_valid_slot: int | None,
    is_timed_out: integrity.DeadlineCheck,
) -> Iterator[CheckResult]:
    """Check the database structure, the settings, the governance chain, stored signatures and catalogs."""
    corrupt_tables = integrity.check_structure(tx, is_timed_out)
    if corrupt_tables:
        message = f"The database has corrupt pages in: {_describe_tables(corrupt_tables)}."
        component = "shared_data" if SHARED_TABLES.issuperset(corrupt_tables) else "database"
        yield error_result(component, message, REPAIR_ADVICE, is_repairable=True)
    garbled_settings = integrity.list_garbled_settings(tx)
    if garbled_settings:
        message = f"These settings are unreadable: {', '.join(garbled_settings).replace('_', ' ')}."
        yield error_result("database", message, REPAIR_ADVICE, is_repairable=True)
    if last_valid_slot is not None:
        problem = "cannot be read" if last_valid_slot < 0 else f"is corrupt after block {last_valid_slot}"
        yield error_result("chain", f"The chain {problem}.", REPAIR_ADVICE, is_repairable=True)
    elif coop is None:
        advice = "Create one with `coopnode coop create NAME`, or join one with `coopnode coop join INVITATION`."
        yield note_result("chain", "This node does not belong to a co-op yet.", advice)
    corrupt_counts = Counter(table for table, _ in integrity_checks.iter_corrupt_rows(tx, coop, is_timed_out))
    if corrupt_counts:
        message = f"{corrupt_counts.total():,} signed items failed verification: {_describe_tables(corrupt_counts)}."
        yield error_result("signed_items", message, REPAIR_ADVICE, is_repairable=True)
    own_id = b"" if keys is None else keys.identity.member_id
    corrupt_members = {
        stream_state.stream.member_id for stream_state in integrity.iter_corrupt_streams(tx, is_timed_out, own_id)
    }
    if corrupt_members:
        own_note = " Your own catalog is affected." if own_id in corrupt_members else ""
        message = (
            f"1 catalog does not match its signature.{own_note}"
            if len(corrupt_members) == 1
            else f"{len(corrupt_members):,} catalogs do not match their signatures.{own_note}"
        )
        yield error_result("catalogs", message, REPAIR_ADVICE, is_repairable=True)
    if is_timed_out():
        message = "The database check timed out before it was complete."
        yield note_result("database", message, "Run `coopnode doctor --full` for a full check.")
    elif last_valid_slot is None and not (corrupt_tables or garbled_settings or corrupt_counts or corrupt_members):
        yield ok_result("database", "The database is intact: the chain, messages and catalogs match their signatures.")


def _describe_tables(table_names: Counter[str] | tuple[str, ...]) -> str:
    return ", ".join(sorted({TABLE_LABELS.get(table, table.replace("_", " ")) for table in table_names}))


def _check_high_water_mark(data_dir: DataDirectory, tx: Transaction, keys: MemberKeys | None) -> Iterator[CheckResult]:
    """Detect a database restored from backup.

    The high-water mark file holds the catalog version that this node published last. A restored database has an older
    one.
    """
    if keys is None:
        return
    try:
        versions = [
            head.decode_head(item.data).version
            for item in tx.gossip_items.list_by_kind(ItemKind.HEAD, keys.identity.member_id)
        ]
    except integrity.CORRUPTION_ERRORS:
        return
    mark = high_water_mark.load_mark(data_dir.high_water)
    latest = max(versions, default=None)
    message = ""
    if mark is None and latest is not None:
        message = (
            f"{data_dir.high_water.name}, which records this node's last published version, is missing or damaged."
        )
    elif mark is not None and (latest is None or latest < mark.version):
        message = "The database is older than this node's last published version. It was restored from a backup."
    if message:
        advice = "Start the node. It sells under new numbers, and merges what its peers hold when it meets them."
        yield note_result("high_water_mark", message, advice)


def _list_stored_alerts(tx: Transaction, coop: LocalCoopView | None, env: Environment) -> Iterator[CheckResult]:
    if tx.meta.get("halted") == HaltReason.KEY_MISMATCH.value.encode():
        yield error_result("node", str(HaltReason.KEY_MISMATCH.description), "")
    if fork_report.load_report(tx).has_other_copy:
        yield error_result("node", str(fork_report.OTHER_COPY_ALERT), "")
    if coop is not None and coop.state.time_ms > env.now_ms() + MAX_CLOCK_SKEW_MS:
        yield error_result("clock", str(block_dates.describe_future_chain(coop.state.time_ms, env.now_ms())), "")


def _check_clock(tx: Transaction, env: Environment) -> Iterator[CheckResult]:
    last_ms = tx.gossip_items.get_last_received_ms()
    if env.now_ms() < last_ms - MAX_CLOCK_LAG_MS:
        hours = (last_ms - env.now_ms()) / 3_600_000
        message = f"The system clock is {hours:,.1f} hours behind the last item that this node received."
        yield error_result(
            "clock", message, "Set the clock and enable time synchronization: `timedatectl set-ntp true`."
        )
    if thread_ids := tx.messages.list_threads_after(max(env.now_ms(), get_known_time_ms(tx)) + DAY_MS):
        orders = ", ".join(thread_id.hex()[:8] for thread_id in thread_ids)
        yield note_result(
            "clock",
            f"These orders have entries dated in the future: {orders}.",
            "Check their invoices and payments.",
        )


def get_peer_urls(tx: Transaction, own_id: bytes | None) -> list[str]:
    """Return peer URLs: observed ones first (most recent first), then those that members advertise."""
    try:
        urls = [address.url for address in tx.peers.list_addresses() if address.member_id != own_id]
        for contact in tx.gossip_items.list_statements(statements.CONTACT.encode()):
            urls += contact.fields["endpoints"] if contact.member_id != own_id else ()
    except integrity.CORRUPTION_ERRORS:
        return []
    return list(dict.fromkeys(urls))


def _check_search_index(data_dir: DataDirectory) -> Iterator[CheckResult]:
    if not data_dir.index.exists():
        return
    try:
        SearchIndex(data_dir.index, writable=False)
    except IndexFormatError:
        advice = "The node rebuilds it at its next start. After installing another version, run `coopnode restart`."
        yield note_result("index", "The search index was written by another version.", advice)
    except CorruptIndexError:
        advice = "No action is needed. The node rebuilds it from the database by its next start."
        is_stopped = SocketRpcClient.find(data_dir) is None  # A running node may be replacing its files just now.
        yield error_result("index", "The search index cannot be read.", advice, is_repairable=is_stopped)
    else:
        yield ok_result("index", "The search index is readable.")
