"""Keeps other members' backups, within a quota. See protocol/spec/backups.md §4."""

from __future__ import annotations

import threading
from collections.abc import Collection
from contextlib import suppress

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NotFoundError
from coopnode.common.i18n import Message
from coopnode.core.context import NodeContext
from coopnode.node.backups.stores import (
    GENERATION_MS,
    MAX_GENERATIONS,
    MAX_SEARCHED_MEMBERS,
    GenerationDirectory,
    HolderListing,
    StoredGeneration,
    StoreError,
    StoreRefusedError,
    get_era,
    rank_holders,
)
from coopnode.node.rpc_schemas import ExportHeldBackup, HeldBackup
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import MAX_ENDPOINTS
from coopnode.protocol.p2p.items import ItemKind
from coopnode.storage import Transaction

MAX_OWNERS = 12
MIN_FREE_BYTES = 200_000_000
"""Others' backups must not take the room that this shop needs to trade."""

_lock = threading.Lock()


def get_directory(data_dir: DataDirectory, owner_id: bytes) -> GenerationDirectory:
    """Return where a member's backups are kept. A restore of this node leaves them in place."""
    return GenerationDirectory(data_dir.held_backups / owner_id.hex())


def list_held(tx: Transaction, context: NodeContext) -> list[HeldBackup]:
    """Return whose backups this node keeps, by name."""
    names = context.get_trading_names(tx) if context.membership else None
    held = []
    for owner_id in _list_owners(context.data_dir):
        size = sum(stored.size for stored in get_directory(context.data_dir, owner_id).list_generations())
        if size and names is not None:
            held.append(HeldBackup(owner_id.hex(), names.get_name(owner_id), size))
    return sorted(held, key=lambda backup: backup.name.casefold())


def find_held(tx: Transaction, context: NodeContext, request: ExportHeldBackup) -> HeldBackup:
    """Return the backup of the member with this name or ID. Raises NotFoundError."""
    held = list_held(tx, context)
    text = request.member.strip().casefold()
    matches = [backup for backup in held if text == backup.name.casefold() or backup.member.startswith(text)]
    if len(matches) != 1:
        raise NotFoundError(
            "This node keeps no backup for '{member}'. It keeps those of: {names}.",
            member=request.member,
            names=", ".join(backup.name for backup in held) or Message("none"),
        )
    return matches[0]


def build_listing(
    tx: Transaction, context: NodeContext, owner_id: bytes, before_ms: int, kept: Collection[str] = ()
) -> HolderListing:
    """Return what this node holds for a member, and who else may. A member who asks has not abandoned it."""
    directory = get_directory(context.data_dir, owner_id)
    with _lock, suppress(OSError):  # A full disk must not hold up a restore.
        directory.claim(context.get_confirmed_time_ms(), kept)
    ranked = rank_holders(tx, context.require_membership().roster, owner_id, MAX_SEARCHED_MEMBERS)
    members = [
        (member_id, [address.url for address in addresses[:MAX_ENDPOINTS]]) for member_id, addresses in ranked.items()
    ]
    return HolderListing(directory.list_generations(before_ms), members)


def append(context: NodeContext, owner_id: bytes, name: str, offset: int, data: bytes, *, is_complete: bool) -> None:
    """Extend a member's backup. Raises StoreRefusedError or OSError without room, StoreError for a wrong offset."""
    directory = get_directory(context.data_dir, owner_id)
    era, quota = (
        context.require_membership().identities[owner_id].current.era,
        context.config.backup_quota_mb * 1_000_000,
    )
    if get_era(name) != era:
        raise StoreError("the name is not of the member's current era")

    def is_over(generations: list[StoredGeneration], shares: int) -> bool:
        size = sum(stored.size for stored in generations) + len(data)
        return size > shares * quota or (not offset and len(generations) >= shares * MAX_GENERATIONS)

    with _lock:
        generations = directory.list_generations()
        if (
            context.is_tenant
            # A recovery gets a quota of its own, because a thief may have used up the previous one.
            or is_over([stored for stored in generations if get_era(stored.name) == era], 1)
            or is_over(generations, 2)
            or context.data_dir.get_free_bytes() < MIN_FREE_BYTES
            or (not generations and len(_list_owners(context.data_dir)) >= MAX_OWNERS)
        ):
            raise StoreRefusedError
        directory.append(name, offset, data, context.get_confirmed_time_ms(), is_complete=is_complete)


def prune(tx: Transaction, context: NodeContext) -> None:
    """Retire the generations that their owners have abandoned, and delete those whose retention has ended."""
    if context.is_clock_ahead() or not context.publisher.is_confirmed:
        return  # the date or the roster may be wrong
    now_ms, state = context.env.now_ms(), context.require_membership().roster
    for owner_id in _list_owners(context.data_dir):
        items = tx.gossip_items.list_by_kind(ItemKind.STATEMENT, owner_id)
        # The signing time too, because a restored node receives old statements again.
        heard_ms = max(
            (min(item.received_ms, statements.decode_statement(item.data).revision // 1_000) for item in items),
            default=0,
        )
        with _lock:
            directory = get_directory(context.data_dir, owner_id)
            if not state.is_member(owner_id):
                directory.retire(now_ms, now_ms)
            elif directory.get_claimed_ms() < heard_ms - GENERATION_MS:  # An owner whose backup is paused still asks.
                directory.retire(heard_ms - GENERATION_MS, now_ms)
            directory.prune(now_ms)


def _list_owners(data_dir: DataDirectory) -> list[bytes]:
    return [bytes.fromhex(path.name) for path in data_dir.held_backups.glob("[0-9a-f]" * 2 * MEMBER_ID_BYTES)]
