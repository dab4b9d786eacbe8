"""The background task of continuous backup: writes changes, chooses holders and sends to them."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from coopnode.core import fork_report
from coopnode.core.publisher import PublisherPhase
from coopnode.core.supervision import cancel_tasks, idle
from coopnode.node.backups import holder, status
from coopnode.node.backups.models import BackupCopy
from coopnode.node.backups.replica import BackupReplica, OutdatedCopyError
from coopnode.node.backups.stores import BackupStore, MemberStore, list_own_locations, rank_holders
from coopnode.node.backups.writer import UNLIMITED_SIZE, BackupWriter, OpenGeneration, load_state
from coopnode.node.runtime import NodeRuntime
from coopnode.p2p.messaging.addresses_and_relays import find_host
from coopnode.p2p.peer_client import TunnelTarget
from coopnode.protocol.durations import DAY_MS, HOUR_MS
from coopnode.protocol.p2p.circuits import build_circuit_url
from coopnode.storage import StorageError, Transaction
from coopnode.storage.tables.peers import PeerAddressRow

log = logging.getLogger(__name__)

INTERVAL_S = 10.0
MAX_WAIT_S = 3.0
"""How long a round waits for the stores. A slow one goes on by itself and delays no other."""
MAX_CANDIDATES = 16
MAX_OUTAGE_MS = HOUR_MS


class ContinuousBackup:
    """Backs up one running node. Runs on the event loop."""

    def __init__(self, node: NodeRuntime) -> None:
        self._node, self._context, self._writer = node, node.context, BackupWriter(node)
        self._known_sizes = node.context.database.read(load_state).known_sizes
        self._saved = {copy.member or copy.label: copy for copy in status.load_copies(node.context.data_dir)}
        self._replicas: dict[bytes | str, BackupReplica] = {}
        """By member ID or by the location of the operator's own storage."""
        self._generations: list[OpenGeneration] = []
        self._is_first_round = True
        self._outdated_count = 0
        """How often a store has shown another copy's changes."""
        self._pruned_ms = 0
        self._round: asyncio.Task[None] | None = None

    async def run(self) -> None:
        """Back up until canceled. Then call `stop`."""
        while True:
            self._round = asyncio.create_task(self.run_round())
            await asyncio.shield(self._round)  # its threads would go on writing, so `stop` waits for it
            await idle(INTERVAL_S)

    async def stop(self) -> None:
        """Send the last changes, as far as that is quick."""
        with suppress(StorageError, OSError):
            if self._round is not None:
                await asyncio.wait([self._round])
            if self._generations:
                await self.run_round()
        await cancel_tasks(*(replica.task for replica in self._replicas.values() if replica.task))

    async def run_round(self) -> None:
        """Write and send what has changed. Raises StorageError or OSError."""
        context = self._context
        if abs(context.env.now_ms() - self._pruned_ms) >= HOUR_MS and context.publisher.is_confirmed:
            self._pruned_ms = context.env.now_ms()
            await self._node.read(holder.prune, context)
        if context.config.database_url or context.publisher.phase is PublisherPhase.HALTED:
            return
        candidates = await self._node.read(self._list_candidates)
        replicas = self._choose(candidates)
        if self._is_first_round:  # An outdated copy must find that out before it writes.
            self._is_first_round = False
            await self._sync(replicas, 0)
            await self.run_round()
            return
        outdated_count = self._outdated_count
        # A generation would retire the other copy's, which may be the only record of its orders.
        is_paused = bool((await self._node.read(fork_report.load_report)).newer_backups)
        if is_paused or not candidates:
            self._generations = []
            await self._writer.stop()
            await self._sync(replicas, 0)
        else:
            await self._back_up(replicas, outdated_count)
        copies = [replica.copy for replica in candidates if replica in replicas or replica.copy.problem]
        if copies != list(self._saved.values()):
            self._saved = {copy.member or copy.label: copy for copy in copies}
            await asyncio.to_thread(status.save_copies, context.data_dir, copies)

    async def _back_up(self, replicas: Sequence[BackupReplica], outdated_count: int) -> None:
        time_ms = self._context.get_confirmed_time_ms()
        is_old = not self._generations or time_ms > self._generations[-1].created_ms + DAY_MS
        if (
            is_old
            and any(replica.has_wrong_data for replica in replicas)
            and all(replica.copy.problem for replica in replicas)
        ):
            await self._writer.stop()  # Only a new generation fixes a damaged copy, which may also be ours.
        previous = [entry.name for entry in self._generations[:-1]]
        keeps_previous = any(
            replica.current_generation in (*previous, "") and not replica.failing_since_ms for replica in replicas
        )
        generations = await self._writer.update(keeps_previous=keeps_previous)
        if outdated_count == self._outdated_count:  # unless a slow store has answered meanwhile
            self._generations = generations
            await self._sync(replicas, time_ms)

    async def _sync(self, replicas: Sequence[BackupReplica], time_ms: int) -> None:
        tasks = []
        for replica in replicas:
            if replica.task is None or replica.task.done():
                replica.task = asyncio.create_task(self._sync_one(replica, time_ms))
                tasks.append(replica.task)
        for task in (await asyncio.wait(tasks, timeout=MAX_WAIT_S))[0] if tasks else ():
            task.result()

    async def _sync_one(self, replica: BackupReplica, time_ms: int) -> None:
        try:
            await replica.sync(self._generations, time_ms, self._known_sizes)
        except OutdatedCopyError as error:
            log.warning("%s holds a newer backup than this node's data", replica.store.label)
            self._known_sizes = self._known_sizes | {error.generation: UNLIMITED_SIZE}
            self._generations = []
            await self._node.write(self._report_newer_backup, error)
            self._outdated_count += 1

    def _report_newer_backup(self, tx: Transaction, error: OutdatedCopyError) -> None:
        # The operator may have merged that copy while the store was answering.
        if not load_state(tx).has_accepted(error.generation, error.offset):
            self._context.notice_newer_backup(tx, error.generation)

    def _list_candidates(self, tx: Transaction) -> list[BackupReplica]:
        """Return the operator's own stores, then the members who could hold the backup in their ranked order."""
        context, config, candidates = self._context, self._context.config, []
        for location in list_own_locations(config):
            from coopnode.node.backups.own_stores import open_store

            replica = self._get_replica(
                location, open_store(location, context.member_id, context.get_confirmed_time_ms)
            )
            with suppress(OSError):
                replica.copy = replace(
                    replica.copy, is_on_same_disk=Path(location).stat().st_dev == context.data_dir.path.stat().st_dev
                )
            candidates.append(replica)
        if not (context.is_member and config.backup_holders):
            return candidates
        membership, host_id = context.require_membership(), find_host(tx, context)
        for member_id, addresses in rank_holders(tx, membership.roster, context.member_id, MAX_CANDIDATES).items():
            if member_id != host_id:
                routes = [*self._list_local_circuits(member_id), *addresses]
                targets = [TunnelTarget(address, membership.coop_id, member_id) for address in routes]
                store = MemberStore(self._node.peer_client, targets, context.get_trading_names(tx).get_name(member_id))
                candidates.append(replica := self._get_replica(member_id, store))
                if replica.failing_since_ms:  # it may have moved
                    replica.store = store
        return candidates

    def _list_local_circuits(self, member_id: bytes) -> list[PeerAddressRow]:
        """Return the way to a member for whom we relay. Many routers do not let us dial our own public address."""
        if not self._node.relay_server.has_reservation(member_id):
            return []
        return [PeerAddressRow(build_circuit_url(self._node.local_url, member_id), member_id, "invitation", 0)]

    def _get_replica(self, key: bytes | str, store: BackupStore) -> BackupReplica:
        if key not in self._replicas:
            member = key.hex() if isinstance(key, bytes) else ""
            copy = self._saved.get(member or store.label, BackupCopy(store.label, member))
            self._replicas[key] = BackupReplica(self._context, store, replace(copy, label=store.label))
        return self._replicas[key]

    def _choose(self, candidates: Sequence[BackupReplica]) -> list[BackupReplica]:
        """Keep the holders that work, and fill the other places with the next members."""
        now_ms, members = self._context.env.monotonic_ms(), [replica for replica in candidates if replica.copy.member]
        has_working = any(replica.current_generation and not replica.failing_since_ms for replica in members)

        def rank(replica: BackupReplica) -> tuple[bool, int, bool]:
            grace_ms = MAX_OUTAGE_MS if has_working and replica.copy.current_at_ms else 0
            has_failed = replica.failing_since_ms is not None and now_ms >= replica.failing_since_ms + grace_ms
            # Those that have failed take turns, so that the first to come back is found.
            return (
                now_ms < replica.rejected_until_ms,
                replica.tried_ms if has_failed else 0,
                not replica.copy.current_at_ms,
            )

        holders = sorted(members, key=rank)[: self._context.config.backup_holders]
        return [replica for replica in candidates if not replica.copy.member or replica in holders]
