"""Keeps certificates for the further domains that modules serve, and reports on each to its member."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

import msgspec

from coopnode.common.data_dir import write_durably
from coopnode.common.i18n import Message
from coopnode.core.supervision import contain_errors, idle
from coopnode.node.https import addresses
from coopnode.node.https.certificates import NodeCertificates
from coopnode.node.https.models import CertificateState, DomainState, DomainStatus
from coopnode.node.module_services import ModuleServices

UPDATE_INTERVAL_S = 3.0


class ServedDomains:
    """Follows `ModuleService.list_domains`. A domain belongs to the first service that lists it."""

    def __init__(self, services: ModuleServices, certificates: NodeCertificates, *, is_hosted: bool) -> None:
        self._services, self._certificates, self._is_hosted = services, certificates, is_hosted
        self._reports: dict[Path, dict[str, DomainStatus]] = {}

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
        with contain_errors():
            await self._services.update()
            if not self._is_hosted:  # a tenant leaves this to its host
                await self._update()

    async def _update(self) -> None:
        claims = [claim for service in self._services for claim in (await service.list_domains()).items()]
        owners = dict(reversed(claims))
        self._certificates.set_domains(owners)
        reports: dict[Path, dict[str, DomainStatus]] = {path: {} for path in self._reports}
        for domain, data_dir in claims:
            status = self._get_status(domain, is_owner=owners[domain].path == data_dir.path)
            reports.setdefault(addresses.get_status_path(data_dir), {})[domain] = status
        for path, report in reports.items():
            if report != self._reports.get(path):
                await asyncio.to_thread(_save_report, path, report)
                self._reports[path] = report

    def _get_status(self, domain: str, *, is_owner: bool) -> DomainStatus:
        if not is_owner:
            return DomainStatus(DomainState.FAILED, Message("This domain is already in use on this site."))
        if domain not in self._certificates.domains:
            return DomainStatus(DomainState.NEEDS_PROXY)
        status = self._certificates.domains[domain].status
        problem = self._certificates.port_problem or status.problem
        if status.state is CertificateState.VALID:
            return DomainStatus(DomainState.ACTIVE, problem)
        return DomainStatus(DomainState.PENDING if problem is None else DomainState.FAILED, problem)


def _save_report(path: Path, report: Mapping[str, DomainStatus]) -> None:
    with suppress(OSError):  # the tenant was removed, or the disk is full; the domain works without its report
        write_durably(path, msgspec.json.encode(report))
