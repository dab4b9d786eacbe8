"""A node serves its own images to other members, also without the shop."""

from __future__ import annotations

from hashlib import sha256
from pathlib import Path

from coopnode.node.p2p.image_fetcher import ImageFetcher
from coopnode.node.storage.image_store import ImageStore
from tests.support.network import run_cluster, wait_until
from tests.support.photos import make_image


async def test_member_fetches_an_original(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert")
        await wait_until(lambda: bert.get_roots() == anna.get_roots(), "for anna's address")
        digest = ImageStore(anna.context.data_dir.images).add_own_image(make_image())
        data = await ImageFetcher(bert.node, bert.node.forwarder).fetch_from_member(
            anna.context.member_id, digest.hex()
        )
        assert data is not None
        assert sha256(data).digest() == digest
