"""Keeps other members' backups, within a quota. See protocol/spec/backups.md §4."""

from __future__ import annotations

import asyncio
import re
import threading
from collections import defaultdict
from collections.abc import Collection
from contextlib import suppress

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NotFoundError
from coopnode.common.i18n import Message
from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.runtime.backups.stores import (
    CHAIN_MS,
    HOLDER_VERSION,
    MAX_LOGS,
    MAX_SEARCHED_MEMBERS,
    HolderListing,
    LogDirectory,
    StoreError,
    rank_holders,
)
from coopnode.node.runtime.rpc_schemas import ExportHeldBackup, HeldBackup
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.backups import NAME_PATTERN, get_era
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import MAX_ENDPOINTS, MAX_IDENTITY_STATEMENTS
from coopnode.protocol.p2p.backup_messages import AppendOutcome, BackupRequest, BackupResponse
from coopnode.protocol.p2p.items import ItemKind

MAX_OWNERS = 12
MIN_FREE_BYTES = 200_000_000
"""Others' backups must not take the room that this shop needs to trade and to write its own."""

_locks = defaultdict[bytes, threading.Lock](threading.Lock)
"""By owner, so that one member's appends do not delay another's orders."""


def get_directory(data_dir: DataDirectory, owner_id: bytes) -> LogDirectory:
    """Return where a member's backups are kept. A restore of this node leaves them in place."""
    return LogDirectory(data_dir.held_backups / owner_id.hex())


def list_held(tx: Transaction, context: NodeContext) -> list[HeldBackup]:
    """Return whose backups this node keeps, by name."""
    names = context.get_trading_names(tx) if context.coop else None
    held = []
    for owner_id in _list_owners(context.data_dir):
        size = sum(get_directory(context.data_dir, owner_id).get_sizes().values())
        if size and names is not None:
            held.append(HeldBackup(owner_id.hex(), names.get_name(owner_id), size))
    return sorted(held, key=lambda backup: backup.name.casefold())


def find_held(tx: Transaction, context: NodeContext, request: ExportHeldBackup) -> HeldBackup:
    """Return the backup of the member with this name or ID. Raises NotFoundError."""
    held = list_held(tx, context)
    text = request.member.strip().casefold()
    matches = [backup for backup in held if text == backup.name.casefold() or backup.member.startswith(text)]
    if not matches:
        matches = [backup for backup in held if backup.name.casefold().startswith(text)]
    if len(matches) != 1:
        raise NotFoundError(
            "This node keeps no backup for '{member}'. It keeps those of: {names}.",
            member=request.member,
            names=", ".join(backup.name for backup in held) or Message("none"),
        )
    return matches[0]


def build_listing(tx: Transaction, context: NodeContext, owner_id: bytes, before_ms: int) -> HolderListing:
    """Return what this node holds for a member, and who else may."""
    coop = context.require_coop()
    ranked = rank_holders(tx, coop.state, owner_id, MAX_SEARCHED_MEMBERS)
    members = [
        (member_id, [address.url for address in addresses[:MAX_ENDPOINTS]]) for member_id, addresses in ranked.items()
    ]
    logs = get_directory(context.data_dir, owner_id).list_logs(before_ms)
    owner = coop.identities[owner_id]
    key_changes = dict.fromkeys(statement.signed.to_bytes() for statement in (*owner.log, *owner.branches))
    return HolderListing(
        logs,
        members,
        HOLDER_VERSION,
        takes_backups=not context.is_tenant,
        identity_log=list(key_changes)[:MAX_IDENTITY_STATEMENTS],
    )


def append(context: NodeContext, owner_id: bytes, name: str, offset: int, data: bytes) -> AppendOutcome:
    """Extend a member's log. Blocks until the data is durable."""
    directory = get_directory(context.data_dir, owner_id)
    era = context.require_coop().identities[owner_id].current.era
    if not data or not re.fullmatch(NAME_PATTERN, name) or get_era(name) != era:
        return AppendOutcome.CONFLICT

    quota_bytes = context.config.backup_quota_mb * 1_000_000
    max_owners = MAX_OWNERS
    min_free_bytes = MIN_FREE_BYTES
    if not context.require_state().is_vouched_for(owner_id):  # Their number is unlimited, so they must leave room.
        max_owners //= 2
        min_free_bytes += quota_bytes

    def is_over(sizes: Collection[int], shares: int) -> bool:
        has_no_room = sum(sizes) + len(data) > shares * quota_bytes
        return has_no_room or (not offset and len(sizes) >= shares * MAX_LOGS)

    try:
        with _locks[owner_id]:
            sizes = directory.get_sizes()
            if (
                context.is_tenant
                # A recovery gets a quota of its own, because a thief may have used up the previous one.
                or is_over([size for other, size in sizes.items() if get_era(other) == era], 1)
                or is_over(sizes.values(), 2)
                or context.data_dir.get_free_bytes() < min_free_bytes
                or (not sizes and len(_list_owners(context.data_dir)) >= max_owners)
            ):
                return AppendOutcome.FULL
            directory.append(name, offset, data, context.get_confirmed_time_ms())
    except StoreError:
        return AppendOutcome.CONFLICT
    except OSError:
        return AppendOutcome.FULL
    return AppendOutcome.STORED


async def serve_append(context: NodeContext, connection: PeerConnection, request: BackupRequest) -> BackupResponse:
    """Like `append`, for a request on a member's gossip connection."""
    assert connection.peer is not None
    outcome = await asyncio.to_thread(append, context, connection.peer, request.log, request.offset, request.data)
    return BackupResponse(request.request, outcome.value)


def retire(context: NodeContext, owner_id: bytes, names: Collection[str]) -> None:
    """Retire exactly these logs of a member, who thereby shows that they need the others."""
    directory = get_directory(context.data_dir, owner_id)
    now_ms = context.get_confirmed_time_ms()
    with _locks[owner_id], suppress(OSError):  # The owner repeats it every hour.
        directory.retire(lambda stored: stored.name in names, now_ms)
        directory.claim(now_ms)


def prune(tx: Transaction, context: NodeContext) -> None:
    """Retire the logs that their owners have abandoned, and delete those whose retention has ended."""
    if context.is_clock_ahead() or not context.publisher.is_confirmed:
        return  # the date or the roster may be wrong
    now_ms = context.env.now_ms()
    state = context.require_state()
    for owner_id in _list_owners(context.data_dir):
        items = tx.gossip_items.list_by_kind(ItemKind.STATEMENT, owner_id)
        # The signing time too, because a restored node receives old statements again.
        heard_ms = max(
            (min(item.received_ms, statements.decode_statement(item.data).revision // 1_000) for item in items),
            default=0,
        )
        with _locks[owner_id]:
            directory = get_directory(context.data_dir, owner_id)
            if not state.is_member(owner_id):
                _retire_older(directory, now_ms + 1, now_ms)
            elif directory.get_claimed_ms() < heard_ms - CHAIN_MS:  # as it always is with release 0.3
                _retire_older(directory, heard_ms - CHAIN_MS, now_ms)
            directory.prune(now_ms)


def _retire_older(directory: LogDirectory, created_before_ms: int, now_ms: int) -> None:
    directory.retire(lambda stored: bool(stored.retired_ms) or stored.created_ms < created_before_ms, now_ms)


def _list_owners(data_dir: DataDirectory) -> list[bytes]:
    return [bytes.fromhex(path.name) for path in data_dir.held_backups.glob("[0-9a-f]" * 2 * MEMBER_ID_BYTES)]
