"""Create benchmark co-ops directly on disk. All members sign one charter and know each other's addresses."""

from __future__ import annotations

import hashlib
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

from coopnode.common import config
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.state import keystore
from coopnode.node.state.charter_presets import CHARTER_PRESETS
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.state.ingest.pipeline import get_head_slot
from coopnode.node.storage import Transaction
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog.head import ZERO_HASH, StreamId, StreamVersion
from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.governance import blocks
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.protocol.p2p.items import ItemKind
from tests.support.ports import find_free_port

ENV = Environment()


def create_data_dir(
    path: Path, name: str, port: int = 0, keys: keystore.MemberKeys | None = None
) -> keystore.MemberKeys:
    """Create a data directory and return its keys, generating them unless given."""
    data_dir = DataDirectory(path)
    data_dir.create()
    keys = keys or keystore.generate_keys(ENV.random_bytes)[0]
    keystore.save_keys(data_dir.keys, keys, None, ENV.random_bytes)
    config.save_config(data_dir.config, config.NodeConfig(name=name, port=port, discovery=False))
    return keys


def create_coop(base: Path, member_count: int, policy: Mapping[str, int | str] | None = None) -> list[Path]:
    """Create a co-op of local founders and return their data directories."""
    ports = [find_free_port() for _ in range(member_count)]
    paths = [base / f"member{index:02d}" for index in range(member_count)]
    keys = {path: create_data_dir(path, path.name, port) for path, port in zip(paths, ports, strict=True)}
    urls = {path: f"http://127.0.0.1:{port}" for path, port in zip(paths, ports, strict=True)}
    coop_id, bundle = create_charter(list(keys.values()), policy, [path.name for path in paths])
    for path in paths:
        context, lock = open_context(DataDirectory(path), ENV, None)

        def adopt_charter(tx: Transaction, context: NodeContext, path: Path) -> None:
            context.import_genesis(tx, bundle, coop_id)
            for other in paths:
                if other != path:
                    tx.peers.add_address(urls[other], keys[other].identity.member_id, "invitation")

        context.write(adopt_charter, context, path)
        context.database.close()
        lock.release()
    return paths


def create_charter(
    founders: Sequence[keystore.MemberKeys], policy: Mapping[str, int | str] | None = None, names: Sequence[str] = ()
) -> tuple[bytes, bytes]:
    """Return the co-op ID and the charter signed by these founders."""
    founder_names = {founder.identity.member_id: name for founder, name in zip(founders, names, strict=False)}
    founders = sorted(founders, key=lambda founder: founder.identity.member_id)
    ids: list[MemberIdentity] = [founder.identity for founder in founders]
    body = blocks.encode_genesis_body(
        name="Benchmark",
        founders=[founder.member_id for founder in ids],
        founder_names=founder_names,
        time_ms=time.time_ns() // 1_000_000,
        nonce=ENV.random_bytes(16),
        policy={**CHARTER_PRESETS["fast"].policy, **(policy or {})},
    )
    signatures = [blocks.sign_genesis(body, founder.signing_seed) for founder in founders]
    bundle = blocks.encode_genesis_bundle(
        body, signatures, [data for founder in founders for data in founder.identity_log]
    )
    return hashlib.sha256(body).digest(), bundle


def store_catalog(
    tx: Transaction,
    context: NodeContext,
    keys: keystore.MemberKeys,
    coop_id: bytes,
    deltas: dict[str, dict[bytes, bytes]],
) -> tuple[StreamId, dict[str, CollectionChanges], int]:
    """Store a member's records as if they had been replicated, and return the change for the indexer."""
    stream = StreamId(keys.identity.member_id, STREAM_PUBLIC)
    stream_state, changed = tx.catalogs.apply_deltas(tx.catalogs.get_or_create_stream(stream), deltas)
    summaries = stream_state.local_summaries.values()
    body = catalog_head.encode_head_body(
        stream=stream,
        version=StreamVersion(0, ENV.now_us()),
        instance=context.publisher.instance,
        prev=ZERO_HASH,
        state_root=stream_state.root,
        record_count=sum(summary.count for summary in summaries),
        record_bytes=sum(summary.size for summary in summaries),
        since_rev=0,
        delta_root=ZERO_HASH,
        delta_op_count=0,
        delta_bytes=0,
    )
    data = signing.sign_object(catalog_head.HEAD_DOMAIN, coop_id, body, keys.signing_seed).to_bytes()
    head = catalog_head.decode_head(data)
    tx.gossip_items.save(ItemKind.HEAD, get_head_slot(head), head.head_id, stream.member_id, data, ENV.now_ms())
    return stream, changed, tx.catalogs.set_head(stream_state, data)
