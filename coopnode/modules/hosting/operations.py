"""Adding and managing tenants on a running host. The admin pages and `coopnode host` share these operations.

Changes run one at a time. Each operation raises NodeError if it is not possible.
"""

from __future__ import annotations

import asyncio
import re
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.modules.hosting import MODULE, applications, rpc_schemas
from coopnode.modules.hosting.service import HostingService
from coopnode.modules.hosting.tenants import HostedTenant, TenantStatus
from coopnode.node.governance.members.rpc_schemas import CreateInvitation, JoinCoop, JoinResult
from coopnode.node.runtime.control_client import SocketRpcClient
from coopnode.node.runtime.https import addresses
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.runtime.rpc_schemas import Acknowledgment, CreateLoginLinkForHost, GetStatus, LoginLink
from coopnode.node.state import keystore
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.state.rpc import node_operation, query
from coopnode.node.storage import Transaction

STARTUP_POLLS = 1_200
STARTUP_POLL_INTERVAL_S = 0.05


async def add_tenant(node: NodeRuntime, request: rpc_schemas.AddTenant) -> rpc_schemas.AddedTenant:
    """Create a node, apply for its membership and start it. Nothing is kept if it cannot apply."""
    from coopnode.node.runtime.setup import new_node

    name = request.name
    if node.context.config.hosting_url:
        raise InvalidInputError("A hosted shop cannot host other shops.")
    supervisor = node.services.get(HostingService).supervisor
    async with supervisor.lock:
        supervisor.tenants.check_name_available(name)
        data_dir = supervisor.tenants.get_data_dir(name)
        settings = {key: getattr(node.context.config, key) for key in ("currency", "country", "time_zone", "language")}
        created = await asyncio.to_thread(
            new_node.create_node, data_dir, request.passphrase, name=request.shop_name or name, **settings
        )
        tenant = _set_limits(HostedTenant(name, data_dir, created.member), request)
        try:
            # The invitation's URLs stay valid if the seller changes hosts.
            urls = dict.fromkeys([*node.reachability.advertised_urls, node.local_url])
            invitation = await node.execute(CreateInvitation(days=1, endpoints=list(urls)))
            join = JoinCoop(invitation.invitation, associate=request.is_associate)
            result = await asyncio.to_thread(_join, node, tenant, join, request.passphrase)
            supervisor.tenants.save(tenant)
        except BaseException:
            supervisor.tenants.delete(name)  # safe to discard: the recovery key has not been shown yet
            raise
        await node.write(lambda tx: tx.modules.enable(MODULE))
        await supervisor.start_tenant(name, request.passphrase)
    return rpc_schemas.AddedTenant(
        name, str(data_dir.path), created.member, created.recovery_key, result.state, result.admission
    )


def _join(node: NodeRuntime, tenant: HostedTenant, request: JoinCoop, passphrase: str | None) -> JoinResult:
    from coopnode.node.governance.members import founding

    context, lock = open_context(tenant.data_dir, node.context.system_env, passphrase)
    try:
        context.consensus.heartbeats.is_node_running = False
        return asyncio.run(founding.join_coop(context, request))
    finally:
        context.database.close()
        lock.release()


async def start_tenant(node: NodeRuntime, request: rpc_schemas.StartTenant) -> Acknowledgment:
    """Start a tenant's node, or restart it if its limits change."""
    supervisor = node.services.get(HostingService).supervisor
    async with supervisor.lock:
        before = supervisor.tenants.get_unless_moved(request.name)
        after = _set_limits(replace(before, status=TenantStatus.ACTIVE), request)
        if request.domains is not None:
            after = replace(after, domains=_parse_domains(node, after.name, request.domains))
        is_locked = keystore.is_encrypted(after.data_dir.keys) and request.passphrase is None
        supervisor.tenants.save(after)
        if after != before:
            await supervisor.stop_tenant(after.name)
        if not is_locked:  # otherwise the seller enters the passphrase on their own page
            await supervisor.start_tenant(after.name, request.passphrase)
    return Acknowledgment()


def _parse_domains(node: NodeRuntime, name: str, texts: tuple[str, ...]) -> tuple[str, ...]:
    domains = {addresses.parse_domain(text, node.context.config.public_url) for text in texts}
    supervisor = node.services.get(HostingService).supervisor
    for other in supervisor.tenants.list_all():
        if other.name != name and (taken := domains.intersection(other.domains)):
            raise InvalidInputError(
                "{domain} is assigned to '{seller}'. Remove it there first.", domain=min(taken), seller=other.name
            )
    return tuple(sorted(domains))


async def stop_tenant(node: NodeRuntime, request: rpc_schemas.StopTenant) -> Acknowledgment:
    """Stop a tenant's node until it is started again. One that has moved stays marked as such."""
    supervisor = node.services.get(HostingService).supervisor
    async with supervisor.lock:
        if supervisor.tenants.get(request.name).status is TenantStatus.ACTIVE:
            supervisor.tenants.set_status(request.name, TenantStatus.STOPPED)
        await supervisor.stop_tenant(request.name)
    return Acknowledgment()


async def remove_moved(node: NodeRuntime, name: str) -> None:
    """Delete what is left of a tenant that has moved away."""
    supervisor = node.services.get(HostingService).supervisor
    async with supervisor.lock:
        if supervisor.tenants.get(name).status is not TenantStatus.MOVED:
            raise InvalidInputError("'{seller}' has not moved, so their keys exist only here.", seller=name)
        await asyncio.to_thread(supervisor.tenants.delete, name)


async def create_login(node: NodeRuntime, request: rpc_schemas.CreateTenantLogin) -> LoginLink:
    """Return a one-time link to a tenant's admin pages, waiting for its node to start."""
    supervisor = node.services.get(HostingService).supervisor
    tenant = supervisor.tenants.get_unless_moved(request.name)
    if tenant.status is not TenantStatus.ACTIVE or supervisor.is_locked(tenant.name):
        raise InvalidInputError("The node of '{name}' is not running. Start it first.", name=tenant.name)
    for _ in range(STARTUP_POLLS):
        if (client := await asyncio.to_thread(SocketRpcClient.find, tenant.data_dir)) is not None:
            login = CreateLoginLinkForHost(request.username, request.is_invitation)
            link = await asyncio.to_thread(client.execute, login)
            link.urls = link.urls[-1:]  # the first is the tenant's own port, which only this machine can reach
            return link
        await asyncio.sleep(STARTUP_POLL_INTERVAL_S)
    path = supervisor.tenants.get_log_path(tenant.name)
    raise NodeError("The node of '{name}' is not responding. Check {path}.", name=tenant.name, path=path)


def list_requests(
    tx: Transaction, context: NodeContext, request: rpc_schemas.ListHostingRequests
) -> rpc_schemas.HostingRequestList:
    """Return the open applications to be hosted."""
    return rpc_schemas.HostingRequestList(
        [
            rpc_schemas.HostingRequest(
                key, key[: applications.CODE_CHARS], entry.name, entry.email, entry.created_at_ms, entry.tenant_name
            )
            for key, entry in applications.load_all(tx).items()
            if entry.is_open
        ]
    )


async def decide_request(node: NodeRuntime, request: rpc_schemas.DecideHostingRequest) -> Acknowledgment:
    """Approve or decline an application to be hosted."""
    async with node.services.get(HostingService).supervisor.lock:
        await node.write(applications.decide, node.context, request.code, request.name)
    return Acknowledgment()


def summarize_tenant(tenant: HostedTenant) -> rpc_schemas.TenantSummary:
    """Return a tenant's state and resource use. Blocks while it asks the tenant's node."""
    client = SocketRpcClient.find(tenant.data_dir)
    node = None
    with suppress(NodeError):  # it has just stopped
        node = None if client is None else client.execute(GetStatus())
    label = tenant.status.value
    if node is None and tenant.status is TenantStatus.ACTIVE:
        label = "waiting for passphrase" if keystore.is_encrypted(tenant.data_dir.keys) else "not running"
    return rpc_schemas.TenantSummary(
        seller=tenant.name,
        member=tenant.member,
        name=None if node is None else node.name,
        status=label,
        is_member=None if node is None else node.is_member,
        records=None if node is None or node.published_version is None else node.published_version.records,
        max_listings=tenant.max_listings,
        disk_bytes=tenant.data_dir.get_used_bytes(),
        max_disk_mb=tenant.max_disk_mb,
        domains=tenant.domains,
        memory_bytes=None if client is None else _get_memory_bytes(client.runtime_info.pid),
    )


def _set_limits(tenant: HostedTenant, request: rpc_schemas.AddTenant | rpc_schemas.StartTenant) -> HostedTenant:
    return replace(
        tenant,
        max_listings=request.max_listings or tenant.max_listings,
        max_disk_mb=request.max_disk_mb or tenant.max_disk_mb,
    )


def _get_memory_bytes(pid: int) -> int | None:
    """Return a process's proportional set size (PSS), or None if unavailable."""
    try:
        match = re.search(r"^Pss:\s+(\d+) kB", Path(f"/proc/{pid}/smaps_rollup").read_text("ascii"), re.M)
    except (OSError, ValueError):
        return None
    return None if match is None else int(match[1]) * 1024


OPERATIONS = (
    query(rpc_schemas.ListHostingRequests, list_requests),
    node_operation(rpc_schemas.DecideHostingRequest, decide_request),
    node_operation(rpc_schemas.AddTenant, add_tenant),
    node_operation(rpc_schemas.CreateTenantLogin, create_login),
    node_operation(rpc_schemas.StartTenant, start_tenant),
    node_operation(rpc_schemas.StopTenant, stop_tenant),
)
