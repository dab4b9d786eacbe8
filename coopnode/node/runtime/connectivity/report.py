"""Builds the connectivity report of a running or stopped node."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.config import NodeConfig
from coopnode.common.i18n import Message
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance.operator_alerts import is_key_refused
from coopnode.node.p2p.address_changes import load_own_address
from coopnode.node.p2p.address_policy import AddressKind, classify_url
from coopnode.node.p2p.circuits.client import RelayClientStatus
from coopnode.node.p2p.circuits.server import RelayServerStatus
from coopnode.node.p2p.cut_off import count_other_members, get_cut_off_since_ms
from coopnode.node.p2p.messaging.addresses_and_relays import list_dialable_addresses
from coopnode.node.p2p.reachability.status import ReachabilityStatus
from coopnode.node.runtime.connectivity import findings
from coopnode.node.runtime.connectivity.models import (
    LIMITED_STATES,
    AddressChange,
    BuyerAccess,
    ConnectionState,
    ConnectivityFinding,
    ConnectivityReport,
    MemberConnections,
    PeerAccess,
    PeerAccessState,
    ReachableMembers,
    RelayRefusal,
    RelayUsage,
)
from coopnode.node.runtime.https.models import CertificateState, CertificateStatus
from coopnode.node.state.context import NodeContext
from coopnode.node.state.supervision import idle
from coopnode.node.storage import StorageError, Transaction
from coopnode.protocol.governance import statements
from coopnode.protocol.p2p.overlay import is_full_mesh

if TYPE_CHECKING:
    from coopnode.node.runtime.node_runtime import NodeRuntime

SINCE_KEY_PREFIX = "unreachable_since:"
"""Prefix of the keys in `meta` that hold when such a state began."""
TRACK_INTERVAL_S = 30.0


class NetworkSnapshot(Struct, frozen=True):
    """The state of a running node's network components at one point in time."""

    site_url: str
    """The URL at which the web pages listen. Its host may be a wildcard."""
    connected: list[bytes]
    cut_off_since_ms: int | None
    reachability: ReachabilityStatus
    relay_client: RelayClientStatus
    relay_server: RelayServerStatus
    certificate: CertificateStatus


def get_stored_report(tx: Transaction, context: NodeContext) -> ConnectivityReport:
    """Return what is known without a running node: whether it was cut off or had moved when it stopped."""
    members = MemberConnections("stopped", [], count_other_members(context), get_cut_off_since_ms(tx))
    address_change = _get_address_change(tx, context, [])
    return ConnectivityReport(
        members=members,
        findings=[
            *findings.describe_connections(members, is_key_refused=is_key_refused(tx, context)),
            *findings.describe_address_change(address_change),
            *_check_departures(tx, context, _list_reachable_members(tx, context, None)),
        ],
        address_change=address_change,
    )


async def get_report(node: NodeRuntime) -> ConnectivityReport:
    """Return the connectivity of a running node."""
    return await node.read(build_report, node.context, take_snapshot(node))


def take_snapshot(node: NodeRuntime) -> NetworkSnapshot:
    """Capture the state of the network components. Must be called on the event loop, which owns that state."""
    return NetworkSnapshot(
        site_url=node.url,
        connected=node.cut_off_monitor.list_connected_members(),
        cut_off_since_ms=node.cut_off_monitor.check(),
        reachability=node.reachability.status,
        relay_client=node.relay_client.status,
        relay_server=node.relay_server.status,
        certificate=node.certificates.status,
    )


def build_report(tx: Transaction, context: NodeContext, snapshot: NetworkSnapshot) -> ConnectivityReport:
    """Interpret a snapshot and resolve the members' names."""
    catalog = CatalogReader(tx, context)
    server = snapshot.relay_server
    members = _get_connections(tx, context, snapshot, catalog)
    address_change = _get_address_change(tx, context, snapshot.connected)
    peer_access = _get_peer_access(context.config, snapshot, catalog)
    buyer_access = _get_buyer_access(context.config, snapshot, peer_access)
    advertised = _list_reachable_members(tx, context, peer_access)
    silent: set[bytes] = set()
    if members.state in ("connected", "cut_off") and is_full_mesh(members.other_members + 1):
        silent = set(advertised).difference(snapshot.connected, [context.member_id])
    answering = [member_id for member_id in advertised if member_id not in silent]
    only_member = catalog.get_named_member(answering[0]) if len(answering) == 1 else None
    reachable = ReachableMembers(len(answering), only_member, list(map(catalog.get_named_member, sorted(silent))))
    departures = _check_departures(tx, context, answering or advertised)
    dependence = findings.describe_reachable_members(reachable, members, is_leaving=bool(departures))
    access_findings = () if context.has_left else findings.describe_peer_access(peer_access)  # No peer will check.
    relay = RelayUsage(
        is_enabled=server.is_enabled,
        members=list(map(catalog.get_named_member, server.reservations)),
        circuits=server.circuit_count,
        bytes_this_month=server.bytes_this_month,
        max_bytes_per_month=server.max_bytes_per_month,
    )
    return ConnectivityReport(
        members=members,
        findings=[
            *findings.describe_connections(members, is_key_refused=is_key_refused(tx, context)),
            *findings.describe_address_change(address_change),
            *departures,
            *(() if is_key_refused(tx, context) else dependence),
            *(_add_start_time(tx, finding) for finding in access_findings),
            *(_add_start_time(tx, finding) for finding in findings.describe_buyer_access(buyer_access)),
            *findings.describe_certificate(snapshot.certificate),
            *findings.describe_relay_usage(relay),
        ],
        reachable_members=reachable,
        peer_access=peer_access,
        buyer_access=buyer_access,
        certificate=snapshot.certificate,
        relay=relay,
        address_change=address_change,
    )


async def track_access(node: NodeRuntime) -> None:
    """Keep a record of since when buyers or members have been unable to reach the node. Never returns."""
    while True:
        with suppress(StorageError):  # a full disk is reported elsewhere
            await record_access(node)
        await idle(TRACK_INTERVAL_S)


async def record_access(node: NodeRuntime) -> None:
    """Record the start or the end of a period in which buyers or members cannot reach the node."""
    report = await get_report(node)
    for topic, access in (("peer_access", report.peer_access), ("buyer_access", report.buyer_access)):
        if access is None or access.state == "unknown":  # as after every restart, which must not reset the time
            continue
        await _record_limitation(node, SINCE_KEY_PREFIX + topic, is_limited=access.state in LIMITED_STATES)


async def _record_limitation(node: NodeRuntime, key: str, *, is_limited: bool) -> None:
    if is_limited != bool(await node.read(lambda tx: tx.meta.get_int(key))):
        await node.write(lambda tx: tx.meta.set_int(key, node.context.env.now_ms() if is_limited else 0))


def _add_start_time(tx: Transaction, finding: ConnectivityFinding) -> ConnectivityFinding:
    since_ms = tx.meta.get_int(SINCE_KEY_PREFIX + finding.topic) if finding.code in LIMITED_STATES else 0
    if not since_ms:
        return finding
    return replace(
        finding, text=Message("{text} This has been the case since {time:datetime}.", text=finding.text, time=since_ms)
    )


def _get_address_change(tx: Transaction, context: NodeContext, connected: list[bytes]) -> AddressChange | None:
    address = load_own_address(tx, context)
    if address is None or not context.is_member:
        return None
    state = context.require_state()
    uninformed = [
        member_id for member_id in address.uninformed if state.is_member(member_id) and member_id not in connected
    ]
    if not uninformed:
        return None
    return AddressChange(address.urls[0], list(map(CatalogReader(tx, context).get_named_member, uninformed)))


def _get_connections(
    tx: Transaction, context: NodeContext, snapshot: NetworkSnapshot, catalog: CatalogReader
) -> MemberConnections:
    other_members = count_other_members(context)
    state: ConnectionState
    if not other_members:
        state = "alone"
    elif snapshot.connected:
        state = "connected"
    else:
        state = "connecting" if snapshot.cut_off_since_ms is None else "cut_off"
    connected = list(map(catalog.get_named_member, snapshot.connected))
    tried = list_dialable_addresses(tx, context) if state == "cut_off" else []
    tried_urls = list(dict.fromkeys(address.url for address in tried))
    return MemberConnections(state, connected, other_members, snapshot.cut_off_since_ms, tried_urls)


def _get_peer_access(config: NodeConfig, snapshot: NetworkSnapshot, catalog: CatalogReader) -> PeerAccess:
    if config.hosting_url:
        return PeerAccess("hosted", [config.hosting_url])
    direct = snapshot.reachability
    client = snapshot.relay_client
    state: PeerAccessState
    if direct.is_reachable and direct.is_local:
        state = "local"
    elif direct.is_reachable:
        # A node that is cut off cannot have its address checked, and the last confirmation may no longer hold.
        state = "direct" if snapshot.cut_off_since_ms is None else "unknown"
    elif client.relays:
        state = "relayed"
    else:
        state = "unknown" if direct.is_reachable is None else "unreachable"
    return PeerAccess(
        state=state,
        urls=list(direct.urls),
        port_mapping=None if direct.mapping_protocol is None else direct.mapping_protocol.value,
        relays=list(map(catalog.get_named_member, client.relays)),
        relay_refusals=[
            RelayRefusal(catalog.get_named_member(member_id), reason.value) for member_id, reason in client.refusals
        ],
        is_public_url_broken=direct.is_reachable is False and bool(config.public_url) and _is_public(config.public_url),
        problem=direct.problem,
    )


def _get_buyer_access(config: NodeConfig, snapshot: NetworkSnapshot, peer_access: PeerAccess) -> BuyerAccess:
    url = config.public_url or snapshot.site_url
    if classify_url(url) is AddressKind.UNSPECIFIED and peer_access.state in ("direct", "unknown") and peer_access.urls:
        url = peer_access.urls[0]  # the pages listen on every address, including the one that the node discovered
    if not _is_public(url):
        return BuyerAccess("other_sites") if classify_url(url) is AddressKind.UNSPECIFIED else BuyerAccess("local", url)
    is_certificate_unusable = snapshot.certificate.state in (CertificateState.MISSING, CertificateState.EXPIRED)
    if peer_access.is_public_url_broken or is_certificate_unusable:
        return BuyerAccess("other_sites", url)
    return BuyerAccess("https" if url.startswith("https://") else "http", url)


def _check_departures(tx: Transaction, context: NodeContext, reachable: list[bytes]) -> list[ConnectivityFinding]:
    """Return a warning if all `reachable` members have given notice, and several others will remain."""
    if not reachable or not context.is_member:
        return []
    state = context.require_state()
    remaining = set(state.current).difference(state.departures)
    if len(remaining) < 2 or any(member_id not in state.departures for member_id in reachable):
        return []
    leaves_at_ms = max(state.departures[member_id] for member_id in reachable)
    return [findings.describe_departure(map(CatalogReader(tx, context).get_named_member, reachable), leaves_at_ms)]


def _list_reachable_members(tx: Transaction, context: NodeContext, own_access: PeerAccess | None) -> list[bytes]:
    """Return the members that advertise a direct URL and need no relay. Local URLs count only if nobody has others.

    `own_access` is None for a stopped node, which goes by what it last advertised.
    """
    if context.coop is None:
        return []
    contacts = tx.gossip_items.list_statements(statements.CONTACT.encode())
    urls_by_member: dict[bytes, list[str]] = {
        contact.member_id: contact.fields["endpoints"]
        for contact in contacts
        if context.coop.state.is_member(contact.member_id) and not contact.fields.get("circuit_relays")
    }
    if own_access is not None:
        is_direct = own_access.state in ("direct", "local", "unknown")
        urls_by_member[context.member_id] = own_access.urls if is_direct else []
    public = [member_id for member_id, urls in urls_by_member.items() if any(map(_is_public, urls))]
    return public or [member_id for member_id, urls in urls_by_member.items() if urls]


def _is_public(url: str) -> bool:
    return classify_url(url) is AddressKind.PUBLIC
