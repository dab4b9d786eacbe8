"""The background task of continuous backup: writes changes, chooses holders and sends to them."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Coroutine, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Protocol, TypeVar

from msgspec.structs import replace

from coopnode.node.p2p.circuits.server import CircuitRelayServer
from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.messaging.addresses_and_relays import find_host
from coopnode.node.p2p.peer_client import PeerClient, TunnelTarget
from coopnode.node.runtime.backups import holder, status
from coopnode.node.runtime.backups.models import BackupCopy, BackupProgress
from coopnode.node.runtime.backups.replica import CHECK_INTERVAL_MS, BackupReplica
from coopnode.node.runtime.backups.stores import (
    MAX_CANDIDATES,
    BackupStore,
    MemberStore,
    list_own_locations,
    rank_holders,
)
from coopnode.node.runtime.backups.writer import BackupWriter
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.state.supervision import cancel_tasks, contain_errors
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import StorageError, Transaction
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.durations import DAY_MS, HOUR_MS, MINUTE_MS
from coopnode.protocol.p2p.circuits import build_circuit_url

log = logging.getLogger(__name__)
T = TypeVar("T")

INTERVAL_S = 10.0
"""The time between rounds while this node's own data keeps changing."""
IDLE_INTERVAL_S = 300.0
"""Without changes, a round only finds files edited by hand, and starts the hourly checks of the stores."""
MAX_WAIT_S = 3.0
"""How long a round waits for the stores. A slow one goes on by itself and delays no other."""
MAX_COMPARISON_S = 30.0
"""How long an operator waits for them."""
MAX_CONFIRMATION_S = 1.0
"""How long an order or an invoice waits for a copy off this machine."""
IMMEDIATE_COPIES = 2
"""How many stores get an order at once. The quickest to answer may be one that keeps nothing."""
NEXT_STORE_DELAY_S = 0.25
"""How long an order waits for those stores before it also tries the next."""
MAX_OUTAGE_MS = HOUR_MS
"""A holder who is off for longer is replaced."""
MAX_SILENCE_MS = DAY_MS
"""Members switch their nodes off for the night. If all holders are off for longer, the backup counts as stopped."""
START_GRACE_MS = 5 * MINUTE_MS
"""After a start, the first attempts come before the holders have connected."""


class BackupHost(PeerHost, Protocol):
    """What the backup needs of a running node."""

    peer_client: PeerClient
    relay_server: CircuitRelayServer

    @property
    def local_url(self) -> str:
        """The URL at which this machine reaches the node."""


class ContinuousBackup:
    """Backs up one running node. Runs on the event loop."""

    def __init__(self, node: BackupHost) -> None:
        self._node = node
        self._context = node.context
        self._writer = BackupWriter(node)
        self._writing = asyncio.Lock()
        self._saving = asyncio.Lock()
        self._progress = status.load_progress(node.context.data_dir)
        self._replicas: dict[bytes | str, BackupReplica] = {}
        """By member ID or by the location of the operator's own storage."""
        self._candidates: list[BackupReplica] = []
        self._has_started = False
        self._started_ms = node.context.env.now_ms()
        self._store_changed = asyncio.Event()
        self._write_problem = ""
        self._unprotected_ms = 0
        """When an order was last confirmed without a copy."""
        self._pruned_ms = 0
        self._writes: set[asyncio.Task[Any]] = set()
        """Canceling these would not stop their threads, so `stop` waits for them."""

    async def run(self) -> None:
        """Back up until canceled. Then call `stop`."""
        watcher = self._context.wakeups.watch(NodeChange.ANY | NodeChange.BACKUP_REPORT)
        reasons = self._context.wakeups.watch(NodeChange.DATA | NodeChange.BACKUP_REPORT)
        while True:
            # Every visit of a peer and every retry causes a round. A new time alone is not worth a write that often.
            age_ms = abs(self._context.get_confirmed_time_ms() - self._writer.plan.time_ms)
            is_routine = not (reasons.take_change() or self._progress.is_lagging or age_ms >= IDLE_INTERVAL_S * 1_000)
            await asyncio.shield(self._start_write(self.run_round(is_routine=is_routine)))
            await watcher.wait(IDLE_INTERVAL_S if self._is_settled() else INTERVAL_S, min_interval_s=INTERVAL_S)

    def _is_settled(self) -> bool:
        """Return whether every chosen store has everything, and no place is left to fill."""
        is_sending = any(replica.task is not None and not replica.task.done() for replica in self._candidates)
        is_current = all(
            replica.failing_since_ms is None and replica.plan_number >= self._writer.plan.number
            for replica in self._candidates
            if replica.is_chosen
        )
        is_full = sum(replica.is_chosen for replica in self._candidates) >= min(
            self._context.config.backup_holders, sum(replica.is_eligible for replica in self._candidates)
        )
        has_returned = any(replica.failing_since_ms and self._is_connected(replica) for replica in self._candidates)
        return is_current and is_full and not (is_sending or has_returned or self._write_problem)

    async def stop(self) -> None:
        """Send the last changes, as far as that is quick."""
        with suppress(StorageError, OSError):
            if self._writes:
                await asyncio.wait(self._writes)
            if self._writer.plan.chains:
                await self.run_round()
        self._has_started = False
        await cancel_tasks(*(replica.task for replica in self._replicas.values() if replica.task))

    async def run_round(self, *, is_routine: bool = False) -> None:
        """Write and send what has changed. Raises StorageError or OSError.

        With *is_routine*, the copies' times advance only if there was something to write.
        """
        context = self._context
        if abs(context.env.now_ms() - self._pruned_ms) >= HOUR_MS and context.publisher.is_confirmed:
            self._pruned_ms = context.env.now_ms()
            await self._node.read(holder.prune, context)
            if not await self._node.read(status.get_sheet_tested_ms):  # The first year begins now.
                await self._node.write(status.record_sheet_test, context.get_confirmed_time_ms())
        if context.config.database_url:
            return
        self._has_started = True
        await self._choose_stores()
        async with self._writing:
            if self._is_halted:
                self._writer.pause()
            elif self._candidates:
                await self._update_logs(may_begin_chain=True, is_routine=is_routine)
            else:
                await self._writer.stop()
        due = [replica for replica in self._candidates if self._is_due(replica)]
        if idle_replicas := [replica for replica in due if replica.task is None or replica.task.done()]:
            await asyncio.wait([self._start_sync(replica) for replica in idle_replicas], timeout=MAX_WAIT_S)
        await self._save_progress()

    async def compare_now(self) -> None:
        """Look for other branches at all stores that answer within MAX_COMPARISON_S."""

        async def compare(replica: BackupReplica) -> None:
            if replica.task is not None:
                await asyncio.wait([replica.task])
            replica.next_check_ms = 0
            await asyncio.wait([self._start_sync(replica)])

        with suppress(TimeoutError):
            async with asyncio.timeout(MAX_COMPARISON_S):
                await asyncio.gather(*map(compare, self._candidates))

    # Confirming orders

    async def protect_changes(self) -> None:
        """Return once a store off this machine has all committed changes, or none can have them soon. Never raises."""
        if not self._has_started:
            return
        started_ms = self._context.get_confirmed_time_ms()
        attempt = self._start_write(self._copy_changes())
        await asyncio.wait([attempt], timeout=MAX_CONFIRMATION_S)
        if not (attempt.done() and attempt.result()):
            self._unprotected_ms = started_ms
            if not self._progress.is_lagging:
                with suppress(OSError):
                    await self._save_progress()

    async def _copy_changes(self) -> bool:
        with contain_errors():
            plan_number = self._writer.update_count + 1
            if not self._list_available() and self._context.config.backup_holders and self._node.get_connections():
                await self._choose_stores()
            replicas = self._list_available()
            if self._is_halted or not replicas:
                return False
            async with self._writing:
                if self._writer.plan.number < plan_number:  # Concurrent orders share one commit.
                    await self._update_logs(may_begin_chain=False)
            for count, replica in enumerate(replicas, 1):
                self._start_sync(replica)
                if count < min(IMMEDIATE_COPIES, len(replicas)):
                    continue
                timeout_s = NEXT_STORE_DELAY_S if count < len(replicas) else MAX_CONFIRMATION_S
                with suppress(TimeoutError):
                    async with asyncio.timeout(timeout_s):
                        if await self._wait_for_copy(replicas[:count], plan_number):
                            return True
        return False

    async def _wait_for_copy(self, replicas: Sequence[BackupReplica], plan_number: int) -> bool:
        while not any(replica.plan_number >= plan_number for replica in replicas):
            if all(replica.task is None or replica.task.done() for replica in replicas):
                return False
            self._store_changed.clear()
            await self._store_changed.wait()
        return True

    def _list_available(self) -> list[BackupReplica]:
        """Return the stores off this machine that are likely to take a change now, the quickest first."""
        available = [
            replica
            for replica in self._list_remote()
            if replica.failing_since_ms is None or (self._is_connected(replica) and not replica.has_refused)
        ]
        return sorted(
            available,
            key=lambda replica: (not self._is_connected(replica), self._lacks_support(replica), replica.latency_ms),
        )

    def _lacks_support(self, replica: BackupReplica) -> bool:
        """Return whether the holder may be just another identity of their inviter."""
        member = replica.copy.member
        return bool(member) and not self._context.require_state().is_vouched_for(bytes.fromhex(member))

    # Writing and sending

    @property
    def _is_halted(self) -> bool:
        return self._context.publisher.phase is PublisherPhase.HALTED

    def _start_write(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        task = asyncio.create_task(work)
        self._writes.add(task)
        task.add_done_callback(self._writes.discard)
        return task

    async def _update_logs(self, *, may_begin_chain: bool, is_routine: bool = False) -> None:
        chosen = [replica for replica in self._candidates if replica.is_chosen]
        working = [replica for replica in chosen if replica.failing_since_ms is None]
        chains = [entry.chain for entry in self._writer.plan.chains]
        # Only a new snapshot fixes a damaged copy, but one holder must not make us write them all the time.
        is_old = bool(chains) and self._context.get_confirmed_time_ms() > chains[-1].created_ms + DAY_MS
        if is_old and not working and any(replica.has_damaged_copy for replica in chosen):
            self._writer.discard(chains[-1].name, is_urgent=True)
        # Only if nobody keeps them, or one member could make us send the packs to everyone again and again.
        if may_begin_chain and chains and working and all(replica.store.expires_logs for replica in working):
            for name in self._writer.plan.chains[-1].packs:
                self._writer.discard(name, is_urgent=False)
        keeps_previous = len(chains) > 1 and any(replica.chain_name == chains[0].name for replica in working)
        try:
            await self._writer.update(
                keeps_previous=keeps_previous, may_begin_chain=may_begin_chain, is_routine=is_routine
            )
        except OSError as error:
            if not self._write_problem:
                log.error("Cannot write the backup: %s", error)
            self._write_problem = error.strerror or str(error)
        else:
            self._write_problem = ""

    def _is_due(self, replica: BackupReplica) -> bool:
        """A member who is not chosen is compared every hour, and soon after they return."""
        has_returned = replica.failing_since_ms is not None and self._is_connected(replica)
        interval_ms = MINUTE_MS if has_returned else CHECK_INTERVAL_MS
        is_stale = not replica.tried_ms or self._context.env.monotonic_ms() >= replica.tried_ms + interval_ms
        return replica.is_chosen or is_stale

    def _start_sync(self, replica: BackupReplica) -> asyncio.Task[None]:
        async def sync() -> None:
            with contain_errors():
                await replica.sync()

        if replica.task is None or replica.task.done():
            replica.task = asyncio.create_task(sync())
            replica.task.add_done_callback(lambda _: self._store_changed.set())
        return replica.task

    async def _save_progress(self) -> None:
        now_ms = self._context.get_confirmed_time_ms()
        remote = self._list_remote()
        newest_ms = max((replica.copy.current_at_ms for replica in remote), default=0)
        is_behind = bool(remote) and (
            all(replica.copy.problem for replica in remote) or newest_ms < now_ms - status.MAX_AGE_MS
        )
        behind_since_ms = (self._progress.behind_since_ms or now_ms) if is_behind else 0
        may_pass = any(
            not replica.copy.problem or (replica.copy.member and not replica.has_refused) for replica in remote
        )
        # The silence includes the time for which this node was off, so it raises no new alarm right after a start.
        is_starting = abs(self._context.env.now_ms() - self._started_ms) < START_GRACE_MS
        is_overdue = now_ms >= behind_since_ms + MAX_SILENCE_MS and (self._progress.is_stopped or not is_starting)
        progress = BackupProgress(
            [replica.copy for replica in self._candidates if replica.is_chosen or replica.copy.problem],
            is_lagging=self._unprotected_ms > newest_ms,
            behind_since_ms=behind_since_ms,
            is_stopped=is_behind and (not may_pass or is_overdue),
            problem=self._write_problem,
        )
        if progress != self._progress:
            self._progress = progress
            async with self._saving:
                await asyncio.to_thread(status.save_progress, self._context.data_dir, progress)

    # Choosing stores

    def _list_remote(self) -> list[BackupReplica]:
        return [replica for replica in self._candidates if replica.is_chosen and not replica.copy.is_on_same_disk]

    def _is_connected(self, replica: BackupReplica) -> bool:
        return self._find_connection(bytes.fromhex(replica.copy.member)) is not None

    def _find_connection(self, member_id: bytes) -> PeerConnection | None:
        connection = self._node.get_connections().get(member_id)
        return None if connection is None or connection.is_visit else connection

    async def _choose_stores(self) -> None:
        """Keep the holders that work, and fill the other places with the next members."""
        self._candidates = await self._node.read(self._list_candidates)
        now_ms = self._context.env.monotonic_ms()
        members = [replica for replica in self._candidates if replica.copy.member and replica.is_eligible]
        has_working = any(
            replica.is_chosen and replica.chain_name and not replica.failing_since_ms for replica in members
        )

        def rank(replica: BackupReplica) -> tuple[bool, bool, int, bool, bool]:
            grace_ms = MAX_OUTAGE_MS if has_working and replica.copy.current_at_ms else 0
            has_failed = replica.failing_since_ms is not None and now_ms >= replica.failing_since_ms + grace_ms
            return (
                now_ms < replica.rejected_until_ms,
                has_failed and not self._is_connected(replica),
                replica.tried_ms if has_failed else 0,  # They take turns, so that the first to come back is found.
                self._lacks_support(replica),
                not replica.copy.current_at_ms,
            )

        holders = sorted(members, key=rank)[: self._context.config.backup_holders]
        chains = self._writer.plan.chains
        is_held = bool(chains) and any(replica.chain_name == chains[-1].chain.name for replica in holders)
        for replica in self._candidates:
            is_chosen = not replica.copy.member or replica in holders
            if is_chosen and not replica.is_chosen:
                replica.next_check_ms = 0
            replica.is_chosen = is_chosen
            replica.is_spare = is_held and not is_chosen

    def _list_candidates(self, tx: Transaction) -> list[BackupReplica]:
        """Return the operator's own stores, then the members who could hold the backup in their ranked order."""
        context = self._context
        candidates = []
        for location in list_own_locations(context.config):
            from coopnode.node.runtime.backups.own_stores import open_store

            store: BackupStore = open_store(location, context.member_id, context.get_confirmed_time_ms)
            candidates.append(replica := self._get_replica(location, store))
            with suppress(OSError):
                is_on_same_disk = Path(location).stat().st_dev == context.data_dir.path.stat().st_dev
                replica.copy = replace(replica.copy, is_on_same_disk=is_on_same_disk)
        if not (context.is_member and context.config.backup_holders):
            return candidates
        coop = context.require_coop()
        host_id = find_host(tx, context)
        for member_id, addresses in rank_holders(tx, coop.state, context.member_id, MAX_CANDIDATES).items():
            if member_id != host_id:
                routes = [*self._list_local_circuits(member_id), *addresses]
                targets = [TunnelTarget(address, coop.coop_id, member_id) for address in routes]
                name = context.get_trading_names(tx).get_name(member_id)
                store = MemberStore(self._node.peer_client, targets, name, partial(self._find_connection, member_id))
                candidates.append(replica := self._get_replica(member_id, store))
                assert isinstance(replica.store, MemberStore)
                if replica.failing_since_ms:  # it may have moved
                    replica.store.targets = targets
        return candidates

    def _list_local_circuits(self, member_id: bytes) -> list[PeerAddressRow]:
        """Return the way to a member for whom we relay. Many routers do not let us dial our own public address."""
        if not self._node.relay_server.has_reservation(member_id):
            return []
        return [PeerAddressRow(build_circuit_url(self._node.local_url, member_id), member_id, "invitation", 0)]

    def _get_replica(self, key: bytes | str, store: BackupStore) -> BackupReplica:
        if key not in self._replicas:
            member = key.hex() if isinstance(key, bytes) else ""
            saved = (copy for copy in self._progress.copies if (copy.member or copy.label) == (member or store.label))
            copy = replace(next(saved, BackupCopy(store.label, member)), label=store.label)
            self._replicas[key] = BackupReplica(self._node, self._writer, store, copy, self._store_changed.set)
        return self._replicas[key]
