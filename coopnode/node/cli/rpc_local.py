"""RPC client that opens the data directory directly when no node is running.

It runs the same operations as a node but contacts peers only to redeem an invitation. Published changes are announced
when the node next starts.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Any

import msgspec

from coopnode.common.config import update_setting
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.common.features import Providers
from coopnode.common.rpc import ResultT, RpcRequest, get_operation_name, parse_request
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.rpc_schemas import SearchListings
from coopnode.node.catalog.schemas import ListingSearchResponse
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.cli import output
from coopnode.node.governance.members.rpc_schemas import JoinCoop, JoinResult, RecoveredIdentity, RecoverKeys
from coopnode.node.inventory import periodic_tasks as inventory_tasks
from coopnode.node.p2p.join import fetch_chain
from coopnode.node.runtime import audit, registry
from coopnode.node.runtime.actors import Actor
from coopnode.node.runtime.backups import upgrade
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.predecessors import SCHEDULED_KEY

HANDOVERS = Providers[Callable[[NodeContext], NodeContext]]("handover")
"""Carries out a scheduled move to another co-op, and returns the new context."""
OFFLINE_OPERATIONS = Providers[Callable[[NodeContext, Any], object]]("offline_operations")
"""By the name of an operation that needs more than a transaction, how to run it without a node."""


class LocalRpcClient:
    """Runs operations in this process on a locked data directory. A command may then run a node on its `context`."""

    is_running = False

    def __init__(self, data_dir: DataDirectory, passphrase: str | None) -> None:
        upgrade_notice = upgrade.backup_before_upgrade(data_dir, passphrase, Environment())
        self.context, self._lock = open_context(data_dir, Environment(), passphrase)
        self.context.consensus.heartbeats.is_node_running = False
        if upgrade_notice:
            output.print_note(upgrade_notice)
        try:
            if self.context.database.read(lambda tx: tx.meta.get(SCHEDULED_KEY)):
                self.context = HANDOVERS.require("succession")(self.context)
            # As at node startup: publish pending changes now.
            self.context.write_offline(self.context.process_pending)
            inventory_tasks.catch_up(self.context)
        except BaseException:
            self.close()
            raise

    def execute(self, request: RpcRequest[ResultT]) -> ResultT:
        """Run an RPC operation in this process. Raises NodeError if it needs a running node."""
        # A constructor checks nothing, so do what a node does with a request from its control socket.
        request = parse_request(type(request), msgspec.to_builtins(request, builtin_types=(bytes,)))
        local_operations: dict[type[RpcRequest[Any]], Callable[[Any], Any]] = {
            SearchListings: self._search,
            JoinCoop: self._join_coop,
            RecoverKeys: self._recover_keys,
        }
        run: Callable[[Any], Any] = local_operations.get(type(request)) or self._run_in_transaction
        name = get_operation_name(type(request))
        if provider := OFFLINE_OPERATIONS.find(name):
            run = partial(provider, self.context)
        operation = registry.find_operation(name)
        actor = Actor.for_terminal()
        try:
            with actor.perform(request, is_read_only=operation is None or operation.is_read_only):
                result: ResultT = run(request)
        finally:
            for event in actor.events:
                audit.write_event(self.context, event)
        return result

    def _join_coop(self, request: JoinCoop) -> JoinResult:
        from coopnode.node.governance.members import founding

        return asyncio.run(founding.join_coop(self.context, request))

    def _recover_keys(self, request: RecoverKeys) -> RecoveredIdentity:
        from coopnode.node.governance.members import keys

        member_names = asyncio.run(fetch_chain(self.context, request.invitation))
        identity = self.context.write(keys.recover_keys, self.context, request, member_names)
        update_setting(self.context.data_dir.config, "name", identity.name)  # or the next start renames the shop
        return identity

    def _run_in_transaction(self, request: RpcRequest[Any]) -> Any:
        operation = registry.find_operation(get_operation_name(type(request)))
        if operation is None:
            raise NodeError(
                "No node is running in {path}. Start it with `coopnode run`.", path=self.context.data_dir.path
            )
        if operation.is_read_only:
            return self.context.database.read(operation.run, self.context, request)
        return self.context.write_offline(operation.run, self.context, request)

    def close(self) -> None:
        """Close the database and release the lock."""
        self.context.database.close()
        self._lock.release()

    def _search(self, request: SearchListings) -> ListingSearchResponse:
        from coopnode.node.catalog.models import SearchQuery
        from coopnode.node.catalog.search_service import SearchService

        indexer = SearchIndexer(self.context.data_dir.index, self.context.database)
        try:
            indexer.catch_up_sync()
            hits = self.context.database.read(
                SearchService(indexer, self.context).search_listings,
                SearchQuery(request.text),
                request.limit,
                request.offset,
            )
        finally:
            indexer.index.close()

        def load_results(tx: Transaction) -> Json:
            return CatalogReader(tx, self.context).build_search_page(hits, request.limit, request.offset)

        return msgspec.convert(self.context.database.read(load_results), ListingSearchResponse)
