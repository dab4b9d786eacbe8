"""Read-only, offline checks of a data directory, safe to run while the node is running.

A failing check does not prevent the others, and the total run time can be bounded.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass

from coopnode.catalog.search.index import CorruptIndexError, SearchIndex
from coopnode.common import config
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.core import high_water_mark, keystore
from coopnode.core.keystore import MemberKeys, WrongPassphraseError
from coopnode.node.doctor import image_checks, signature_checks
from coopnode.node.doctor.models import CheckResult, CheckStatus, error_result, note_result, ok_result
from coopnode.protocol.catalog import head
from coopnode.protocol.governance import statements
from coopnode.protocol.p2p.items import ItemKind
from coopnode.storage import StorageError, Transaction
from coopnode.storage.integrity import (
    CORRUPTION_ERRORS,
    DeadlineCheck,
    check_structure,
    check_version,
    iter_corrupt_streams,
    open_read_only,
)

MIN_FREE_MB = 100
"""With less free space, the node may soon stop."""
MAX_CLOCK_LAG_MS = 10 * 60 * 1000
"""How far the clock may lag behind the last received item, allowing for clock skew."""
TABLE_LABELS = {
    "letter": "letters",
    "outgoing": "letters",
    "receipt": "receipts",
    "mail_key": "keys for letters",
    "trade": "orders",
    "item": "signed words of the members",
    "page": "the minute book",
    "room_entry": "goal rooms",
    "chunk": "catalogues",
    "chunk_entries": "catalogues",
    "chunk_body": "catalogues",
    "recent": "catalogues",
    "pending": "articles that wait to be published",
    "archive": "the archive of votes",
}
"""Table -> user-facing label. Unlisted tables are reported as "other data"."""
REPAIR_ADVICE = "Stop the node and run `coopnode doctor --repair`."


@dataclass(frozen=True, slots=True)
class DoctorReport:
    """The check results, plus data needed by the network checks and by repair."""

    results: tuple[CheckResult, ...]
    keys: MemberKeys | None
    """None if the key file is encrypted or damaged."""
    peer_urls: tuple[str, ...] = ()
    """Known URLs of other members' nodes."""

    @property
    def is_healthy(self) -> bool:
        """Whether no check failed."""
        return all(result.status is not CheckStatus.ERROR for result in self.results)


def run_checks(
    data_dir: DataDirectory, env: Environment, passphrase: str | None, timeout_s: float | None
) -> DoctorReport:
    """Run all checks, limiting the database checks to about `timeout_s` (None for no limit)."""
    deadline_ms = None if timeout_s is None else env.monotonic_ms() + timeout_s * 1000
    results = [*_check_directory(data_dir), _check_settings(data_dir)]
    keys, key_result = _check_keys(data_dir, passphrase)
    results.append(key_result)
    urls: list[str] = []
    database_url = _get_database_url(data_dir)
    if database_url or data_dir.database.exists():

        def is_timed_out() -> bool:
            return deadline_ms is not None and env.monotonic_ms() > deadline_ms

        try:
            with open_read_only(data_dir.database, database_url) as tx:
                check_version(tx)
                results += _check_database(tx, keys, is_timed_out)
                results += _check_high_water_mark(data_dir, tx, keys)
                results += _check_clock(tx, env)
                if keys is not None:
                    results += image_checks.check_images(data_dir, tx, keys.identity.member_id, is_timed_out)
                urls = get_peer_urls(tx, None if keys is None else keys.identity.member_id)
        except StorageError as error:
            is_newer = "newer version" in str(error)
            is_repairable = not (is_newer or database_url)
            message = f"{data_dir.database} cannot be read at all." if is_repairable else str(error)
            results.append(
                error_result("database", message, REPAIR_ADVICE if is_repairable else "", is_repairable=is_repairable)
            )
    elif data_dir.high_water.exists():
        message = f"The database {data_dir.database} is gone, though this node has published before."
        advice = (
            "Put your backup of it in its place. Without one, ask a member for an invitation and run "
            "`coopnode coop join INVITATION`: the others know you, and give back what they have."
        )
        results.append(error_result("database", message, advice))
    else:
        results.append(note_result("database", "There is no database yet.", "It is made when the node first runs."))
    results += _check_search_index(data_dir)
    return DoctorReport(tuple(results), keys, tuple(urls))


def _check_directory(data_dir: DataDirectory) -> Iterator[CheckResult]:
    if not os.access(data_dir.path, os.W_OK):
        advice = "Check who owns it, and whether its disk is mounted read-only."
        yield error_result("folder", f"Nothing can be written to {data_dir.path}.", advice)
    free_mb = data_dir.get_free_bytes() // 1_000_000
    if free_mb < MIN_FREE_MB:
        message = f"The disk has room for only {free_mb:,} MB more."
        yield error_result(
            "disk", message, "Delete or move what you do not need on it; the node then goes on by itself."
        )
    else:
        yield ok_result("disk", f"The disk has room for {free_mb:,} MB more.")


def _check_settings(data_dir: DataDirectory) -> CheckResult:
    try:
        config.load_config(data_dir.config)
    except NodeError as error:
        return error_result("settings", str(error), f"Correct {data_dir.config}, and start the node again.")
    return ok_result("settings", "The settings can be read.")


def _get_database_url(data_dir: DataDirectory) -> str:
    try:
        return config.load_config(data_dir.config).store
    except NodeError:
        return ""  # reported by `_check_settings`


def _check_keys(data_dir: DataDirectory, passphrase: str | None) -> tuple[MemberKeys | None, CheckResult]:
    """Check the key file and return the keys if they can be loaded."""
    if not data_dir.keys.exists():
        message = f"The key file {data_dir.keys} is gone."
        return None, error_result(
            "keys", message, "Put your backup of it in its place; `coopnode key regain` helps without one."
        )
    try:
        keys = keystore.load_keys(data_dir.keys, passphrase)
    except WrongPassphraseError as error:
        if passphrase is None:
            return None, ok_result(
                "keys", "The key file is sealed; with its passphrase the doctor looks inside as well."
            )
        return None, error_result("keys", str(error), "Give the right passphrase.")
    except NodeError as error:
        advice = "Without a backup, `coopnode key regain` in a new folder lets the members vote for a new key."
        return None, error_result("keys", str(error), advice)
    if _is_key_file_exposed(data_dir):
        advice = (
            f"Take that right away: `chmod 700 {data_dir.path}`. If one of them may have read it, replace the keys: "
            "`coopnode key rotate`."
        )
        return keys, error_result("keys", "Other accounts of this machine can read the key file.", advice)
    return keys, ok_result("keys", "The key file is whole.")


def _is_key_file_exposed(data_dir: DataDirectory) -> bool:
    """Return whether the group or other users can read the key file."""
    access_bits = data_dir.path.stat().st_mode & (
        data_dir.keys.stat().st_mode >> 2
    )  # aligns the file's read bits (4) with the directory's execute bits (1)
    return bool(access_bits & 0o011)


def _check_database(tx: Transaction, keys: MemberKeys | None, is_timed_out: DeadlineCheck) -> Iterator[CheckResult]:
    """Check the database structure, the chain, signed items and catalogs."""
    integrity, is_damaged = check_structure(tx, is_timed_out), False
    if integrity.corrupt_tables:
        is_damaged = True
        yield error_result(
            "database",
            f"Pages of the database are damaged: {_describe_tables(integrity.corrupt_tables)}.",
            REPAIR_ADVICE,
            is_repairable=True,
        )
    membership, last_valid_slot = signature_checks.verify_chain(tx)
    if last_valid_slot is not None:
        is_damaged = True
        problem = "cannot be read" if last_valid_slot < 0 else f"is damaged after page {last_valid_slot}"
        yield error_result("minutes", f"The minute book {problem}.", REPAIR_ADVICE, is_repairable=True)
    elif membership is None:
        advice = "Found one with `coopnode coop found NAME`, or join one with `coopnode coop join INVITATION`."
        yield note_result("minutes", "This node belongs to no co-op yet.", advice)
    corrupt_counts = Counter(table for table, _ in signature_checks.iter_corrupt_rows(tx, membership, is_timed_out))
    if corrupt_counts:
        is_damaged = True
        message = (
            f"{corrupt_counts.total():,} signed things are no longer what was signed: "
            f"{_describe_tables(corrupt_counts)}."
        )
        yield error_result("words", message, REPAIR_ADVICE, is_repairable=True)
    own_id = b"" if keys is None else keys.identity.member_id
    corrupt_members = {stream_state.stream.member_id for stream_state in iter_corrupt_streams(tx, is_timed_out, own_id)}
    if corrupt_members:
        is_damaged = True
        own_note = " Your own is among them." if own_id in corrupt_members else ""
        message = (
            f"1 catalogue is not what its member has signed.{own_note}"
            if len(corrupt_members) == 1
            else f"{len(corrupt_members):,} catalogues are not what their members have signed.{own_note}"
        )
        yield error_result("catalogues", message, REPAIR_ADVICE, is_repairable=True)
    if is_timed_out():
        yield note_result("database", "There was no time to look at all of it.", "`coopnode doctor --long` does.")
    elif not is_damaged:
        yield ok_result("database", "The database is whole: minute book, letters, and catalogues as they were signed.")


def _describe_tables(table_names: Counter[str] | tuple[str, ...]) -> str:
    return ", ".join(sorted({TABLE_LABELS.get(table, "smaller things") for table in table_names}))


def _check_high_water_mark(data_dir: DataDirectory, tx: Transaction, keys: MemberKeys | None) -> Iterator[CheckResult]:
    """Compare the high-water mark with our latest head in the database."""
    if keys is None:
        return
    try:
        versions = [
            head.decode_head(item.data).version
            for item in tx.gossip_items.list_by_kind(ItemKind.HEAD, keys.identity.member_id)
        ]
    except CORRUPTION_ERRORS:
        return
    mark, latest = high_water_mark.load_mark(data_dir.high_water), max(versions, default=None)
    message = ""
    if mark is None and latest is not None:
        message = f"{data_dir.high_water.name}, which says what this node has published last, is missing or damaged."
    elif mark is not None and (latest is None or latest < mark.version):
        message = "The database is older than what this node has published last: it comes from a backup."
    if message:
        advice = "Start the node: it asks the others what they have heard of it, and goes on after that."
        yield note_result("mark", message, advice)


def _check_clock(tx: Transaction, env: Environment) -> Iterator[CheckResult]:
    last_ms = tx.gossip_items.get_last_received_ms()
    if env.now_ms() < last_ms - MAX_CLOCK_LAG_MS:
        hours = (last_ms - env.now_ms()) / 3_600_000
        message = f"The clock of this machine is {hours:,.1f} hours behind the last thing that this node has heard."
        yield error_result("clock", message, "Set it, and let the system keep it: `timedatectl set-ntp true`.")


def get_peer_urls(tx: Transaction, own_id: bytes | None) -> list[str]:
    """Return peer URLs: observed ones first (most recent first), then those that members advertise."""
    try:
        urls = [address.url for address in tx.peers.list_addresses() if address.member_id != own_id]
        for contact in (
            statements.decode_statement(item.data)
            for item in tx.gossip_items.list_by_topic(statements.CONTACT.encode())
        ):
            urls += contact.fields["endpoints"] if contact.member_id != own_id else ()
    except CORRUPTION_ERRORS:
        return []
    return list(dict.fromkeys(urls))


def _check_search_index(data_dir: DataDirectory) -> Iterator[CheckResult]:
    if not data_dir.index.exists():
        return
    try:
        SearchIndex(data_dir.index, writable=False)
    except CorruptIndexError:
        message = "The search index cannot be read."
        yield error_result(
            "index",
            message,
            "Nothing: the node builds it anew from its database, at its next start at the latest.",
            is_repairable=True,
        )
    else:
        yield ok_result("index", "The search index can be read.")
