"""What the node needs of its certificates, also for the domains that modules serve. `manager` obtains them."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Awaitable, Callable, Collection, Mapping
from contextlib import suppress
from pathlib import Path

import msgspec

from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import DataDirectory, write_durably
from coopnode.common.environment import Environment
from coopnode.common.i18n import Message
from coopnode.node.runtime.https import addresses
from coopnode.node.runtime.https.models import CertificateState, CertificateStatus, DomainState, DomainStatus
from coopnode.node.runtime.module_services import ModuleServices
from coopnode.node.state.supervision import TaskSupervisor, contain_errors
from coopnode.node.state.wakeups import NodeChange, TaskWakeups

MAX_ATTEMPT_S = 3600.0
"""How long a request may take, including the wait for other domains, before it is reported as stalled."""
UPDATE_INTERVAL_S = 3.0


class NodeCertificates:
    """The certificates of a node that does not serve HTTPS itself: none. Call `load`, then `start`."""

    def __init__(self, data_dir: DataDirectory, config: NodeConfig, env: Environment, *, tasks: TaskSupervisor) -> None:
        self.domains: dict[str, NodeCertificates] = {}
        """The managers of the certificates for storefront domains."""
        self.key_authorizations: dict[str, str] = {}
        """The response to each pending HTTP-01 challenge, by token."""
        self.port_problem: Message | None = None
        """Why the HTTP or HTTPS port could not be opened. No certificate is requested while this is set."""
        self.get_router_problem: Callable[[], Awaitable[Message | None]] | None = None
        """Waits until the router has been asked to forward the ports, and returns why it does not."""
        self._data_dir = data_dir
        self._config = config
        self._env = env
        self._tasks = tasks

    @property
    def ssl_context(self) -> ssl.SSLContext | None:
        """The context for the next TLS handshake, or None without a certificate."""
        return None

    @property
    def status(self) -> CertificateStatus:
        """The current status."""
        return CertificateStatus(CertificateState.OFF)

    def set_domains(self, domains: Collection[str]) -> None:
        """Keep certificates for exactly these further domains."""

    def find_key_authorization(self, token: str) -> str | None:
        """Return the response to a pending HTTP-01 challenge for any of the node's names."""
        responses = (manager.key_authorizations.get(token) for manager in (self, *self.domains.values()))
        return next(filter(None, responses), None)

    def load(self) -> None:
        """Read the stored certificate."""

    def start(self) -> asyncio.Task[None]:
        """Call `run` in a supervised task, which the caller cancels."""
        return self._tasks.start("certificates", self.run, max_round_s=MAX_ATTEMPT_S)

    async def run(self) -> None:
        """Request a certificate whenever one is due."""

    async def renew(self, *, force: bool) -> CertificateStatus:
        """Request a certificate now if one is needed, or with `force` in any case."""
        return self.status


class ServedDomains:
    """Follows `ModuleService.list_domains`. A domain belongs to the first service that lists it."""

    def __init__(self, services: ModuleServices, certificates: NodeCertificates, *, is_hosted: bool) -> None:
        self._services = services
        self._certificates = certificates
        self._is_hosted = is_hosted
        self._reports: dict[Path, dict[str, DomainStatus]] = {}

    async def run(self, wakeups: TaskWakeups) -> None:
        """Follow changes of the domains until canceled."""
        watcher = wakeups.watch(NodeChange.DATA)
        try:
            while True:
                # Tenants' domains and the states of certificates change outside the database.
                timeout_s = UPDATE_INTERVAL_S if any(self._services) else None
                await watcher.wait(timeout_s, min_interval_s=UPDATE_INTERVAL_S)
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
