"""`pytest --hosted`: run the tests of the web pages as a hosted member, whose node stores no other member's products.

The members of a `LocalCoop` have no connections. A hidden full replica therefore answers the forwarded queries in this
process, with the real search index and proofs.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import msgspec
import pytest

from coopnode.common.config import load_config, save_config
from coopnode.node.catalog.forwarded_searches import SearchRequest
from coopnode.node.catalog.proofs import RecordProver
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.catalog.visibility import load_visibility
from coopnode.node.p2p.peer_client import SEARCH_PATH, TunnelResponse
from coopnode.node.p2p.query_forwarding import ForwardingTarget
from coopnode.node.p2p.sync.retention import trim_replicas
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.state.context import NodeContext
from coopnode.node.state.replica_scope import ReplicaScopeResolver
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import proved_records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from tests.support import web_harness
from tests.support.web_harness import LocalCoop

HOST_URL = "https://host.example"


def install(patch: pytest.MonkeyPatch) -> None:
    """Make every node that `running_node` starts for a member of a `LocalCoop` a hosted one."""
    coops: dict[bytes, LocalCoop] = {}
    add_node = LocalCoop.add_node
    copy_stream = web_harness._copy_stream

    def add_and_remember(coop: LocalCoop, name: str, **options: Any) -> web_harness.MemberNode:
        shop = add_node(coop, name, **options)
        coops[shop.context.member_id] = coop
        return shop

    def copy_in_scope(author: NodeContext, reader: NodeContext, stream: StreamId) -> None:
        if reader.scope.replica is ReplicaMode.FULL:
            return copy_stream(author, reader, stream)
        source, copy = (node.database.read(lambda tx: tx.catalogs.get_stream(stream)) for node in (author, reader))
        if source is not None and (copy is None or copy.head != source.head):
            if copy is not None:
                reader.database.write(lambda tx: tx.catalogs.delete_stream_data(copy))
            copy_stream(author, reader, stream)
            reader.database.write(trim_replicas, reader.scope)
        return None

    def create_runtime(context: NodeContext) -> NodeRuntime:
        if context.member_id not in coops:
            return NodeRuntime(context)
        context.config = replace(context.config, replica="light", hosted_by=HOST_URL)
        path = context.data_dir.config
        save_config(path, replace(load_config(path), replica="light", hosted_by=HOST_URL))
        context.scope_resolver = ReplicaScopeResolver(context.member_id, context.config)
        context.database.read(context.resolve_scope)
        node = NodeRuntime(context)

        async def select_targets(_author: bytes | None) -> list[ForwardingTarget]:
            return [ForwardingTarget(bytes(20), ())]

        async def request(_target: ForwardingTarget, path: str, body: bytes | None = None) -> TunnelResponse:
            if body is None:
                return TunnelResponse(404, b"")
            return TunnelResponse(200, await asyncio.to_thread(_answer, coops[context.member_id], context, path, body))

        vars(node.forwarder).update(_select_targets=select_targets, _request=request)
        return node

    patch.setattr(LocalCoop, "add_node", add_and_remember)
    patch.setattr(web_harness, "_copy_stream", copy_in_scope)
    patch.setattr(web_harness, "NodeRuntime", create_runtime)
    for name in ("QUERY_TIMEOUT_S", "REQUEST_TIMEOUT_S"):
        patch.setattr(f"coopnode.node.p2p.query_forwarding.{name}", 60.0)


def _answer(coop: LocalCoop, tenant: NodeContext, path: str, body: bytes) -> bytes:
    """Answer a forwarded query from a new full replica of the co-op."""
    shop = next(shop for shop in coop.shops if shop.context is tenant)
    with TemporaryDirectory() as directory:
        hosts = LocalCoop(Path(directory), coop.clock, [shop])
        context = hosts.add_stranger()
        try:
            LocalCoop._copy_blocks(shop, hosts.shops[1])
            for author in coop.shops:
                web_harness.copy_streams(author.context, context)
            if path == SEARCH_PATH:
                return _search(context, msgspec.msgpack.decode(body, type=SearchRequest))
            return context.database.read(_prove, context, msgspec.msgpack.decode(body)["listings"])
        finally:
            hosts.shops[1].close()


def _search(context: NodeContext, request: SearchRequest) -> bytes:
    indexer = SearchIndexer(context.data_dir.index, context.database)
    try:
        indexer.catch_up_sync()
        service = SearchService(indexer, context, request.hidden)
        return msgspec.msgpack.encode(context.database.read(service.answer, request.search))
    finally:
        indexer.index.close()


def _prove(tx: Transaction, context: NodeContext, keys: list[tuple[bytes, str]]) -> bytes:
    rows = RecordProver(tx, load_visibility(tx, context)).prove_listings(keys, include_absent=True)
    return proved_records.encode_proved_records(len(keys), rows)
