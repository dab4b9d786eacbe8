"""A running node whose continuous backup other members hold."""

from __future__ import annotations

import asyncio
import dataclasses
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.node.runtime.backups import holder, restore
from coopnode.node.runtime.backups.models import BackupReport
from coopnode.node.runtime.backups.status import build_backup_report
from coopnode.node.runtime.backups.stores import rank_holders
from coopnode.node.state.context import NodeContext
from coopnode.node.storage.engines import open_read_only
from coopnode.protocol.backups import is_pack
from coopnode.protocol.durations import DAY_MS
from tests.support.backups import get_sheet
from tests.support.network import LiveCluster, LiveNode, run_cluster, wait_until

SHEET = get_sheet("anna")


@dataclass
class BackedUpNode:
    """Anna's node, whose backup runs only when a test says so."""

    cluster: LiveCluster
    anna: LiveNode

    async def save(self, value: bytes) -> None:
        await self.anna.node.write(lambda tx: tx.meta.set("note", value))
        await self.back_up()

    async def back_up(self) -> None:
        await self.anna.node.continuous_backup.run_round()

    async def rotate_key(self, sheet: str | None) -> str:
        rotated = await self.anna.node.execute(RotateKey(sheet))
        anna_id = self.anna.context.member_id
        await wait_until(
            lambda: all(
                live.context.require_state().members[anna_id].key == self.anna.context.keys.identity.current.key
                for live in self.cluster.nodes.values()
            )
        )
        return rotated.recovery_key or ""

    async def wait_for_holders(self) -> None:
        """Wait until both holders are connected, and gossip has brought them Anna's key."""
        own = self.anna.context.keys.identity

        def knows_key(live: LiveNode) -> bool:
            return live.context.require_coop().identities[own.member_id].current == own.current

        await wait_until(lambda: all(map(knows_key, self.cluster.nodes.values())), "for the holders to learn the key")
        await wait_until(lambda: len(self.anna.get_open_connections()) == 2, "for the holders to connect")

    def list_held(self, *, are_packs: bool = False) -> list[Path]:
        """Return the generations or the packs at all holders."""
        files = self.cluster.path.glob(f"*/backups/held/{self.anna.context.member_id.hex()}/*.log")
        return sorted(file for file in files if is_pack(file.stem) == are_packs)

    async def prune(self) -> None:
        for live in self.cluster.nodes.values():
            await live.node.read(holder.prune, live.context)

    def get_report(self) -> BackupReport:
        return self.anna.context.database.read(build_backup_report, self.anna.data_dir, self.anna.context.env.now_ms())

    @property
    def target(self) -> DataDirectory:
        return DataDirectory(self.cluster.path / "new machine")

    async def restore(self, source: str = "", sheet: str = SHEET, **options: Any) -> restore.RestoreResult:
        source = source or self.cluster.nodes["bert"].node.url
        arguments = source, restore.RestoreOptions(sheet, **options), self.target, Environment()
        return await asyncio.to_thread(restore.restore_with_sheet, *arguments)

    def get_restored_note(self) -> bytes | None:
        with open_read_only(self.target.database) as tx:
            return tx.meta.get("note")

    def advance_clocks(self, days: int) -> None:
        now_ms = self.anna.context.env.now_ms
        for live in self.cluster.nodes.values():
            live.context.env = Environment(now_ms=lambda: now_ms() + days * DAY_MS)


@pytest.fixture(autouse=True)
def patient_rounds(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coopnode.node.runtime.backups.service.MAX_WAIT_S", 60)
    monkeypatch.setattr("coopnode.node.runtime.backups.replica.CHECK_INTERVAL_MS", 1)
    monkeypatch.setattr("coopnode.node.runtime.backups.service.MAX_CONFIRMATION_S", 60)
    monkeypatch.setattr(NodeContext, "is_clock_ahead", lambda _: False)


@asynccontextmanager
async def run_backed_up_node(path: Path) -> AsyncIterator[BackedUpNode]:
    async with run_cluster(path) as cluster:
        anna, *_ = await cluster.copy_coop("anna", "bert", "cora")

        def knows_holders(live: LiveNode) -> bool:
            coop_state = live.context.require_state()
            return len(live.context.database.read(rank_holders, coop_state, anna.context.member_id, 9)) == 2

        await wait_until(lambda: all(map(knows_holders, cluster.nodes.values())))
        yield BackedUpNode(cluster, anna)


def configure(live: LiveNode, **settings: Any) -> None:
    live.context.config = dataclasses.replace(live.context.config, **settings)


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[BackedUpNode]:
    async with run_backed_up_node(tmp_path) as node:
        yield node
