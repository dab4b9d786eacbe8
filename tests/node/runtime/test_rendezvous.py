"""A restore that waits at the old address: who may dial it, what they learn, and what holders give away."""

from __future__ import annotations

import asyncio
import zipfile
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.node.governance.members.rpc_schemas import CreateCoop, CreateInvitation
from coopnode.node.p2p.peer_client import AnyListener, PeerClient, TunnelTarget
from coopnode.node.runtime.backups import restore, search
from coopnode.node.runtime.backups.rendezvous import HolderRendezvous
from coopnode.node.runtime.backups.stores import MemberStore, StoreError
from coopnode.protocol.backups import format_name
from tests.support.backed_up_node import SHEET, BackedUpNode, patient_rounds, shop
from tests.support.members import create_data_dir
from tests.support.network import LiveNode, wait_until
from tests.support.ports import find_free_port
from tests.support.rpc import rpc

__all__ = ["patient_rounds", "shop"]


pytestmark = pytest.mark.on_file
OPTIONS = restore.RestoreOptions(SHEET)


async def keep_dialing(live: LiveNode, url: str) -> None:
    await live.node.write(lambda tx: tx.peers.add_invitation_url(url))
    live.node.dial_now()


class WaitingRestore:
    """A restore at *url* whose wait for the members lasts until the test ends it."""

    def __init__(self, shop: BackedUpNode, url: str, monkeypatch: pytest.MonkeyPatch) -> None:
        self.progress: list[Message] = []
        self._searches: set[search.HolderSearch] = set()
        self._skipped_ms = 0
        ask = search.HolderSearch.ask
        clock = Environment().monotonic_ms

        async def record_search(holder_search: search.HolderSearch, *args: Any) -> None:
            self._searches.add(holder_search)
            await ask(holder_search, *args)

        monkeypatch.setattr(search.HolderSearch, "ask", record_search)
        env = Environment(monotonic_ms=lambda: clock() + self._skipped_ms)
        rendezvous = HolderRendezvous(NodeConfig(port=0), self.progress.append)
        self.task = asyncio.ensure_future(
            asyncio.to_thread(restore.restore_with_sheet, url, OPTIONS, shop.target, env, rendezvous)
        )

    async def wait_for_answers(self, count: int) -> None:
        await wait_until(lambda: sum(len(found.answered) for found in list(self._searches)) >= count)

    async def finish(self) -> restore.RestoreResult:
        assert not self.task.done()
        self._skipped_ms = search.WAIT_S * 1_000
        return await self.task


async def test_https_address_needs_no_certificate_and_another_coop_cannot_interfere(
    shop: BackedUpNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    await shop.save(b"kept")
    await shop.cluster.stop("anna")
    stranger = await shop.cluster.start("dave")
    await stranger.node.execute(CreateCoop("South"))
    url = f"https://localhost:{find_free_port()}"
    restoring = WaitingRestore(shop, url, monkeypatch)
    await wait_until(lambda: restoring.progress)

    await keep_dialing(stranger, url)
    await wait_until(lambda: "does not know this recovery key" in str(restoring.progress[-1]))
    for name in ("bert", "cora"):
        await keep_dialing(shop.cluster[name], url)

    await restoring.wait_for_answers(2)
    assert (await restoring.finish()).problems == []
    assert shop.get_restored_note() == b"kept"


async def test_deadline_uses_the_copies_so_far_and_names_the_absent(
    shop: BackedUpNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    await shop.save(b"kept")
    url = shop.anna.node.url
    for name in ("anna", "cora"):
        await shop.cluster.stop(name)
    restoring = WaitingRestore(shop, url, monkeypatch)
    await restoring.wait_for_answers(1)

    problems = (await restoring.finish()).problems
    assert list(map(str, problems)) == ["Could not use the backup at cora: it does not answer."]
    assert shop.get_restored_note() == b"kept"


async def test_false_coop_made_with_the_old_disk_cannot_win_by_dialing_first(
    shop: BackedUpNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    await shop.save(b"kept")
    await shop.cluster.stop("anna")
    create_data_dir(shop.cluster.path / "finder", "anna", port=0)  # the same name gives the same keys
    false_shop = BackedUpNode(shop.cluster, await shop.cluster.start("finder"))
    await false_shop.anna.run_operation(rpc(CreateCoop), name="North", charter="fast")
    invited = await false_shop.anna.run_operation(rpc(CreateInvitation), endpoints=[false_shop.anna.node.url])
    holder = await shop.cluster.join("mole", invited["invitation"])
    async with asyncio.timeout(30):
        while not any(file.is_relative_to(holder.data_dir.path) for file in false_shop.list_held()):
            await false_shop.save(b"forged")
            await asyncio.sleep(0.1)
    await shop.cluster.stop("finder")
    url = f"http://127.0.0.1:{find_free_port()}"
    restoring = WaitingRestore(shop, url, monkeypatch)
    await wait_until(lambda: any("Waiting" in str(line) for line in restoring.progress))

    await keep_dialing(holder, url)
    await restoring.wait_for_answers(1)
    await keep_dialing(shop.cluster["bert"], url)
    await restoring.wait_for_answers(2)

    with pytest.raises(NodeError, match="Several co-ops or members claim to be yours"):
        await restoring.finish()
    assert not shop.target.exists()


async def test_stranger_at_the_address_gets_no_backup_and_visitors_get_nothing(shop: BackedUpNode) -> None:
    await shop.save(b"kept")
    url = shop.anna.node.url
    for name in ("anna", "cora"):
        await shop.cluster.stop(name)
    stranger = await shop.cluster.start("dave")
    rendezvous = HolderRendezvous(NodeConfig(port=0))
    async with rendezvous.listen([url]), PeerClient(stranger.context) as client, aiohttp.ClientSession() as visitor:
        offer = await rendezvous.offers.get()
        store = MemberStore(client, [TunnelTarget(offer.address, offer.coop_id, AnyListener.UNVERIFIED)], "bert")
        with pytest.raises(StoreError, match="does not accept this key"):
            await store.fetch_listing()
        circuit_path = offer.address.url.removeprefix(rendezvous.private_url)
        for path, status in (("/", 404), ("/gossip/v1", 409), (f"{circuit_path}/gossip/v1", 404)):
            async with visitor.get(url + path) as response:
                assert response.status == status
    stored = shop.cluster["bert"].context.database.read(lambda tx: tx.peers.list_addresses())
    assert url in [address.url for address in stored]


@pytest.mark.parametrize("fault", ["other_archive", "truncated", "bomb"])
def test_bad_export_changes_nothing(tmp_path: Path, fault: str) -> None:
    file = tmp_path / "export"
    name = "../notes.txt" if fault == "other_archive" else f"{format_name(0, 1, bytes(4))}.log"
    with zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED if fault == "bomb" else zipfile.ZIP_STORED) as archive:
        archive.writestr(name, bytes(100_000))
    if fault == "truncated":
        file.write_bytes(file.read_bytes()[:50_000])
    target = DataDirectory(tmp_path / "node")
    with pytest.raises(NodeError, match="corrupt or incomplete"):
        restore.restore_with_sheet(str(file), OPTIONS, target, Environment())
    assert not target.exists()
