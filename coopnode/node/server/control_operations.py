"""The operations of the control socket: all RPC operations, plus those that need the network or the search index."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from itertools import compress
from typing import Any

import msgspec

from coopnode.common.errors import NodeError
from coopnode.common.rpc import RpcRequest, get_operation_name, parse_request
from coopnode.node.catalog import barcode_lookup
from coopnode.node.catalog.models import SearchQuery
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.rpc_schemas import SearchListings
from coopnode.node.catalog.schemas import ListingSearchResponse
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.governance import rpc_schemas as governance_schemas
from coopnode.node.governance.members.rpc_schemas import CreatedInvitation, CreateInvitation
from coopnode.node.inventory.rpc_schemas import BarcodeSuggestion, LookUpBarcode
from coopnode.node.p2p.ballot_confirmation import confirm_ballots
from coopnode.node.p2p.sync.ballots import fetch_ballots, fetch_trustee_messages
from coopnode.node.p2p.sync.manual_sync import OnDemandSync, has_stored
from coopnode.node.runtime import rpc_schemas
from coopnode.node.runtime.actors import Actor
from coopnode.node.runtime.ballot_catch_up import fetch_export_records
from coopnode.node.runtime.connectivity import report as connectivity
from coopnode.node.runtime.connectivity.findings import describe_invitation_problem
from coopnode.node.runtime.liveness import report as liveness
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.runtime.registry import get_operation
from coopnode.node.server.monitoring import peer_status
from coopnode.node.server.monitoring.metrics import MetricsCollector
from coopnode.node.server.monitoring.readiness import ReadinessChecker
from coopnode.node.server.monitoring.request_metrics import RequestMetrics
from coopnode.node.server.services import listing_lookup
from coopnode.node.server.shutdown import ShutdownController
from coopnode.protocol.catalog.head import StreamVersion
from coopnode.protocol.catalog.replica_modes import ReplicaMode


class ControlOperations:
    """Runs the commands of the CLI on a running node."""

    def __init__(
        self,
        node: NodeRuntime,
        shutdown: ShutdownController,
        metrics: MetricsCollector | None = None,
    ) -> None:
        self._node = node
        self._shutdown = shutdown
        self._metrics = metrics or MetricsCollector(node, RequestMetrics(), ReadinessChecker(node))
        self._manual_sync: OnDemandSync | None = None
        self._synced_seq: int | None = None
        """The last catalog change when that sync was first seen to be complete."""
        self._node_operations: dict[type[RpcRequest[Any]], Callable[[Any], Awaitable[object]]] = {
            # Catalog
            SearchListings: self._search,
            # Governance
            CreateInvitation: self._create_invitation,
            governance_schemas.ConfirmBallot: self._confirm_ballot,
            governance_schemas.ExportSecretPoll: self._export_secret_poll,
            governance_schemas.VerifyMinutes: self._verify_minutes,
            LookUpBarcode: self._look_up_barcode,
            # Node
            rpc_schemas.GetStatus: self._get_status,
            rpc_schemas.ListPeers: lambda _: peer_status.list_peers(node),
            rpc_schemas.StartSync: self._start_sync,
            rpc_schemas.GetSyncReport: self._get_sync_report,
            rpc_schemas.GetCatalogDelivery: self._get_catalog_delivery,
            rpc_schemas.ReloadSettings: self._reload_settings,
            rpc_schemas.StopNode: self._request_stop,
            rpc_schemas.RestartNode: self._request_restart,
        }

    def stop(self) -> None:
        """Cancel a sync that a command has started."""
        if self._manual_sync is not None:
            self._manual_sync.stop()

    async def dispatch(self, name: str, arguments: dict[str, Any]) -> object:
        """Run the operation called *name* and audit it. Raises NodeError, StorageError, or ValueError for bad input."""
        request_type = next((known for known in self._node_operations if get_operation_name(known) == name), None)
        request = parse_request(request_type or get_operation(name).request_type, arguments)
        return await self._node.execute_as(Actor.for_terminal(), request, self._node_operations.get(type(request)))

    # Operations that need more than a transaction

    async def _search(self, request: SearchListings) -> ListingSearchResponse:
        node = self._node
        query = SearchQuery(request.text)
        limit = request.limit
        offset = request.offset
        page = await node.read(
            lambda tx: listing_lookup.search_listings(node, tx, node.open_catalog(tx), query, limit, offset)
        )
        return msgspec.convert(page, ListingSearchResponse)

    async def _get_status(self, request: rpc_schemas.GetStatus) -> rpc_schemas.NodeStatus:
        node = self._node
        status = await node.execute(request)
        transfers = await peer_status.format_transfers(node, await node.sync_scheduler.get_progress())
        last_change_seq = await node.read(lambda tx: tx.catalogs.get_last_change_seq())
        status.connectivity = await connectivity.get_report(node)
        status.liveness = await liveness.get_report(node)
        status.runtime = rpc_schemas.RuntimeStatus(
            url=node.url,
            is_searchable=node.indexer.searchable_seq >= last_change_seq,
            warnings=await self._metrics.list_warnings(),
            stalled_tasks=[str(problem) for problem in node.list_task_problems()],
            transfers=transfers,
            forwarded_queries=dict(node.forwarder.counts),
            restrictions=await peer_status.get_restrictions(node),
            metrics=await self._metrics.collect(),
            incoming_changes=await peer_status.list_incoming_changes(node),
        )
        return status

    async def _start_sync(self, request: rpc_schemas.StartSync) -> rpc_schemas.StartSyncResult:
        """Start syncing with all connected peers, replacing any earlier manually started sync."""
        coop = self._node.context.require_coop()
        self.stop()
        self._manual_sync = OnDemandSync(self._node.gossiper, self._node.sync_scheduler)
        self._synced_seq = None
        others = sum(member_id != self._node.context.member_id for member_id in coop.state.active)
        return rpc_schemas.StartSyncResult(peers_contacted=self._manual_sync.start(), other_members=others)

    async def _get_sync_report(self, request: rpc_schemas.GetSyncReport) -> rpc_schemas.SyncReport:
        if self._manual_sync is None:
            raise NodeError("No sync has been started. Run `coopnode sync` to sync with the other members.")
        status = await self._manual_sync.get_status()
        member_ids = [head.stream.member_id for head in status.missing_heads]
        if status.is_in_sync and self._synced_seq is None:
            self._synced_seq = await self._node.read(lambda tx: tx.catalogs.get_last_change_seq())
        return rpc_schemas.SyncReport(
            peers_contacted=status.peers_contacted,
            peers_synced=status.peers_synced,
            peers_failed=status.peers_failed,
            records_in=status.records_in,
            bytes_in=status.bytes_in,
            transfers=await peer_status.format_transfers(self._node, status.streams),
            unavailable_catalogs=await peer_status.get_member_names(self._node, member_ids),
            is_catch_up_finished=status.is_catch_up_finished,
            is_in_sync=status.is_in_sync,
            is_searchable=self._synced_seq is not None and self._node.indexer.searchable_seq >= self._synced_seq,
        )

    async def _get_catalog_delivery(self, request: rpc_schemas.GetCatalogDelivery) -> rpc_schemas.CatalogDelivery:
        node = self._node
        node.context.require_coop()
        publication = await node.read(get_publication_status, node.context)
        if request.version is None and (publication.reason or publication.pending_records):
            return rpc_schemas.CatalogDelivery(None, publication.reason)
        own_head = await node.read(node.context.publisher.get_own_head)
        if own_head is None:
            return rpc_schemas.CatalogDelivery(None)
        version = StreamVersion(*request.version) if request.version else own_head.version
        peers = {
            member_id: connection
            for member_id, connection in node.gossiper.get_connections().items()
            if connection in node.gossiper.broadcaster and connection.replica is ReplicaMode.FULL
        }
        answers = await asyncio.gather(*(has_stored(peer, own_head.stream, version) for peer in peers.values()))
        reached = list(compress(peers, answers))
        return rpc_schemas.CatalogDelivery(
            (version.epoch, version.rev),
            reached=await peer_status.get_member_names(node, reached),
            lagging=await peer_status.get_member_names(node, [peer for peer in peers if peer not in reached]),
        )

    async def _create_invitation(self, request: CreateInvitation) -> CreatedInvitation:
        node = self._node
        if request.endpoints:
            return await node.execute(request)
        request.endpoints = node.relay_client.get_invitation_urls() or await node.reachability.get_invitation_urls()
        result = await node.execute(request)
        report = await connectivity.get_report(node)
        assert report.peer_access is not None
        if set(result.endpoints) <= set(request.endpoints):  # otherwise it also leads to other members
            result.warning = describe_invitation_problem(report.peer_access, result.warning)
        return result

    async def _look_up_barcode(self, request: LookUpBarcode) -> BarcodeSuggestion:
        """Return what other members publish about the product with this barcode."""
        node = self._node
        search = SearchService(node.indexer, node.context)
        result = await node.read(
            lambda tx: barcode_lookup.look_up_barcode(search, tx, node.open_catalog(tx), request.gtin)
        )
        return BarcodeSuggestion(result.gtin, result.fields, list(result.sellers))

    async def _confirm_ballot(self, request: governance_schemas.ConfirmBallot) -> governance_schemas.BallotStatus:
        await confirm_ballots(self._node)
        return await self._node.execute(request)

    async def _export_secret_poll(
        self, request: governance_schemas.ExportSecretPoll
    ) -> governance_schemas.SecretPollExport:
        await fetch_export_records(self._node, self._node.forwarder, request.proposal)
        return await self._node.execute(request)

    async def _verify_minutes(
        self, request: governance_schemas.VerifyMinutes
    ) -> governance_schemas.MinutesVerification:
        """Verify the governance chain. If ballots are missing, fetch them from other nodes and verify again."""
        from coopnode.node.governance import audit

        node = self._node
        # Only on the writer thread does the view in memory always match the stored blocks.
        coop = await node.write(lambda _tx: node.context.require_coop())
        report = await node.read(audit.audit_chain, coop)
        for _, poll_id, root in report.unverified:
            await fetch_ballots(node, node.forwarder, poll_id, root)
        for poll_id, message_ids in report.missing_messages.items():
            await fetch_trustee_messages(node, node.forwarder, poll_id, message_ids)
        if report.unverified or report.missing_messages:
            report = await node.read(audit.audit_chain, coop)
        return report.to_result()

    async def _reload_settings(self, request: rpc_schemas.ReloadSettings) -> rpc_schemas.ReloadedSettings:
        self._node.settings.reload()
        return rpc_schemas.ReloadedSettings(self._node.settings.list_pending())

    async def _request_stop(self, request: rpc_schemas.StopNode) -> rpc_schemas.Acknowledgment:
        self._shutdown.stop()
        return rpc_schemas.Acknowledgment()

    async def _request_restart(self, request: rpc_schemas.RestartNode) -> rpc_schemas.Acknowledgment:
        self._shutdown.restart()
        return rpc_schemas.Acknowledgment()
