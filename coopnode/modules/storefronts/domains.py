"""The storefront domains that this node serves, for its own member and for the members that it hosts.

A tenant gets only the domains that its host has assigned to it. Naming one in a storefront is not enough, since any
name that points to the host, such as an alias of its own site, would then go to the first tenant to ask.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from contextlib import suppress

import msgspec

from coopnode.common.data_dir import DataDirectory, write_durably
from coopnode.common.i18n import Message
from coopnode.core.context import NodeContext
from coopnode.core.supervision import contain_errors, idle
from coopnode.modules.hosting.tenants import TenantRegistry, TenantStatus
from coopnode.modules.storefronts import addresses, views
from coopnode.modules.storefronts.rpc_schemas import DomainState, DomainStatus
from coopnode.node.https.manager import CertificateManager
from coopnode.node.https.models import CertificateState

UPDATE_INTERVAL_S = 3.0


class StorefrontDomains:
    """Maps domains to storefronts and tenants, and has certificates requested for them."""

    def __init__(self, context: NodeContext, certificates: CertificateManager) -> None:
        self._context, self._certificates = context, certificates
        self._registry = TenantRegistry(context.data_dir)
        self._storefronts: dict[str, str] = {}
        self._tenants: dict[str, str] = {}
        self._version: object = None
        self._reports: dict[str, Mapping[str, DomainStatus]] = {}
        """By tenant, with "" for this node's own member."""
        self._lock = asyncio.Lock()

    async def find_storefront(self, host: str) -> str:
        """Return the key of this member's storefront for a Host header, or ""."""
        domain = addresses.get_host_name(host)
        if not self._can_serve(domain):
            return ""
        await self._load_storefronts()
        return self._storefronts.get(domain, "")

    def find_tenant(self, host: str) -> str:
        """Return the name of the tenant for a Host header, or ""."""
        return self._tenants.get(addresses.get_host_name(host), "")

    async def run(self) -> None:
        """Follow changes of the domains until canceled."""
        try:
            while True:
                await idle(UPDATE_INTERVAL_S)
                await self.update()
        finally:
            self._certificates.set_domains(())

    async def update(self) -> None:
        """Reload the domains, have certificates requested, and report each domain's status to its member."""
        if not self._context.config.hosting_url:  # a tenant leaves this to its host
            with contain_errors():
                await self._update()

    async def _update(self) -> None:
        self._tenants = {
            domain: tenant.name
            for tenant in await asyncio.to_thread(self._registry.list_all)
            for domain in filter(self._can_serve, tenant.domains)
            if tenant.status is not TenantStatus.MOVED
        }
        await self._load_storefronts()
        self._certificates.set_domains(self._storefronts | self._tenants)
        reports: dict[str, dict[str, DomainStatus]] = {tenant: {} for tenant in self._reports}
        for domain, tenant in (*((domain, "") for domain in self._storefronts), *self._tenants.items()):
            reports.setdefault(tenant, {})[domain] = self._get_status(domain, tenant)
        for tenant, report in reports.items():
            if report != self._reports.get(tenant):
                data_dir = self._registry.get_data_dir(tenant) if tenant else self._context.data_dir
                await asyncio.to_thread(_save_report, data_dir, report)
                self._reports[tenant] = report

    def _can_serve(self, domain: str) -> bool:
        return addresses.can_serve_domain(domain, self._context.config.public_url)

    def _get_status(self, domain: str, tenant: str) -> DomainStatus:
        if self._tenants.get(domain, "") != tenant:
            return DomainStatus(DomainState.FAILED, Message("This domain is already in use on this site."))
        if domain not in self._certificates.domains:
            return DomainStatus(DomainState.NEEDS_PROXY)
        status = self._certificates.domains[domain].status
        problem = self._certificates.port_problem or status.problem
        if status.state is CertificateState.VALID:
            return DomainStatus(DomainState.ACTIVE, problem)
        return DomainStatus(DomainState.PENDING if problem is None else DomainState.FAILED, problem)

    async def _load_storefronts(self) -> None:
        context = self._context
        async with self._lock:
            if (version := context.database.version) != self._version:
                storefronts = await asyncio.to_thread(
                    context.database.read, lambda tx: views.list_storefronts(tx, context, context.member_id)
                )
                self._storefronts = {entry.domain: entry.key for entry in storefronts if self._can_serve(entry.domain)}
                self._version = version


def _save_report(data_dir: DataDirectory, report: Mapping[str, DomainStatus]) -> None:
    with suppress(OSError):  # the tenant was removed, or the disk is full; the domain works without its report
        write_durably(addresses.get_status_path(data_dir), msgspec.json.encode(report))
