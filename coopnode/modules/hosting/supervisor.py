"""Start, monitor and stop the node processes of tenants (sellers hosted on this machine).

Each tenant holds a stdin pipe from the host (`run --with-stdin`) and exits when it closes, however the host ends.
Settings that the host imposes (address, replica mode, quotas) are passed as environment variables, so they do not move
with the tenant's data directory.
"""

from __future__ import annotations

import asyncio
import logging
import os
import sys
import tempfile
from asyncio.subprocess import PIPE, Process
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from coopnode.common.data_dir import DataDirectory, read_runtime_info
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.modules.hosting.tenants import HostedTenant, TenantRegistry, TenantStatus
from coopnode.node.p2p.address_policy import LOCAL_HOST_VARIABLE, AddressKind, classify_url
from coopnode.node.state import keystore
from coopnode.node.state.supervision import TaskSupervisor, cancel_tasks, idle, waiting

log = logging.getLogger(__name__)
STARTING = "starting"
INITIAL_BACKOFF_S = 1.0
MAX_BACKOFF_S = 60.0
"""The longest delay before restarting a node that exited."""
STOP_TIMEOUT_S = 20.0
MAX_READY_POLLS = 150
READY_POLL_INTERVAL_S = 0.1
MAX_LOG_BYTES = 1024 * 1024
"""A larger log is truncated at the next start."""


@dataclass(slots=True)
class TenantProcess:
    """A tenant's node process and the task that monitors it."""

    tenant: HostedTenant
    passphrase: str | None
    process: Process | None = None
    monitor_task: asyncio.Task[None] | None = None


class TenantSupervisor:
    """Supervises the nodes of all tenants on a host."""

    def __init__(self, host: DataDirectory, env: Environment, tasks: TaskSupervisor | None = None) -> None:
        self.tenants = TenantRegistry(host)
        self.lock = asyncio.Lock()
        """Held while a tenant is added, started, stopped or removed."""
        self._env = env
        self._tasks = tasks or TaskSupervisor()
        self._url = self._local_url = self._tenant_url_pattern = ""
        self._processes: dict[str, TenantProcess] = {}
        self._stopping = False

    def start(self, url: str, tenant_url_pattern: str = "", local_url: str = "") -> None:
        """Start all enabled tenants. `url` is the host's public URL."""
        self._url = url.rstrip("/")
        self._tenant_url_pattern = tenant_url_pattern
        self._local_url = local_url
        for tenant in self.tenants.list_all():
            if tenant.status is not TenantStatus.ACTIVE:
                continue
            if keystore.is_encrypted(tenant.data_dir.keys):
                log.warning("Hosted seller '%s' has encrypted keys and is waiting for the passphrase", tenant.name)
            else:
                self._supervise_if_enabled(tenant, None)

    async def stop(self) -> None:
        """Stop all tenants and prevent restarts."""
        self._stopping = True
        await asyncio.gather(*(self.stop_tenant(name) for name in list(self._processes)))

    async def start_tenant(self, name: str, passphrase: str | None) -> HostedTenant:
        """Start a tenant unless it is running. Raises NodeError if it is disabled or its keys cannot be loaded.

        The passphrase is kept in memory for restarts.
        """
        tenant = self.tenants.get(name)
        if tenant.status is not TenantStatus.ACTIVE:
            raise NodeError("This seller's node cannot run here: it was stopped or has moved.")
        if name not in self._processes:
            # Report a wrong passphrase now instead of in the tenant's log.
            await asyncio.to_thread(keystore.load_keys, tenant.data_dir.keys, passphrase)
            self._supervise_if_enabled(tenant, passphrase)
        return tenant

    def is_locked(self, name: str) -> bool:
        """Return whether a tenant is waiting for its passphrase."""
        if name in self._processes:
            return False
        tenant = self.tenants.get(name)
        return tenant.status is TenantStatus.ACTIVE and keystore.is_encrypted(tenant.data_dir.keys)

    async def wait_for_tenant(self, name: str) -> tuple[HostedTenant, str]:
        """Like `locate_tenant`, but wait while the tenant is starting."""
        for _ in range(MAX_READY_POLLS):
            try:
                return self.locate_tenant(name)
            except NodeError as error:
                if error.code != STARTING or self._has_exited(name):
                    raise
            await asyncio.sleep(READY_POLL_INTERVAL_S)
        return self.locate_tenant(name)

    async def stop_tenant(self, name: str) -> None:
        """Stop a tenant and wait for it to exit."""
        supervised = self._processes.pop(name, None)
        if supervised is None:
            return
        assert supervised.monitor_task is not None
        await cancel_tasks(supervised.monitor_task)

    async def mark_moved(self, name: str) -> None:
        """Stop a tenant permanently because it has moved to another machine."""
        self.tenants.set_status(name, TenantStatus.MOVED)
        await self.stop_tenant(name)

    @asynccontextmanager
    async def export_tenant(self, name: str, code: bytes) -> AsyncIterator[Path]:
        """Yield a temporary archive of a hosted seller's node, which is stopped while the archive is written.

        The node then runs here again until `mark_moved` is called. A node restored from the archive fetches later
        changes from its peers.
        """
        from coopnode.node.runtime.archives import archive

        supervised = self._processes.get(name)
        if supervised is None:
            raise NodeError("This shop is currently closed.", status=503, code="closed")
        with tempfile.TemporaryDirectory(dir=supervised.tenant.data_dir.path.parent) as directory:
            file = Path(directory) / "shop.coopnode"
            await self.stop_tenant(name)
            try:
                await asyncio.to_thread(archive.export_node, supervised.tenant.data_dir, file, self._env, code)
            finally:
                self._supervise_if_enabled(supervised.tenant, supervised.passphrase)
            yield file

    def locate_tenant(self, name: str) -> tuple[HostedTenant, str]:
        """Return a tenant (a hosted seller) and the local URL of its node.

        Raises NotFoundError, or NodeError if its node is not running or is still starting.
        """
        supervised = self._processes.get(name)
        if supervised is None:
            tenant = self.tenants.get(name)
            if tenant.status is TenantStatus.MOVED:
                raise NodeError("This shop has moved to another address.", status=410, code="moved")
            if not self._url and tenant.status is TenantStatus.ACTIVE:
                raise self._starting_error()  # the host accepts requests shortly before `start` is called
            raise NodeError("This shop is currently closed.", status=503, code="closed")
        run_info = read_runtime_info(supervised.tenant.data_dir)
        if supervised.process is None or run_info is None or run_info.pid != supervised.process.pid:
            raise self._starting_error()
        return supervised.tenant, run_info.url

    def _starting_error(self) -> NodeError:
        return NodeError("This shop is starting up. Please try again in a moment.", status=503, code=STARTING)

    def _has_exited(self, name: str) -> bool:
        """Return whether a tenant has exited and is waiting to be restarted."""
        process = self._processes[name].process if name in self._processes else None
        return process is not None and process.returncode is not None

    # Process management

    def _supervise_if_enabled(self, tenant: HostedTenant, passphrase: str | None) -> None:
        """Start and monitor a hosted seller's node, unless it is already running, is disabled or has moved away."""
        if self._stopping or tenant.name in self._processes:
            return
        if self.tenants.get(tenant.name).status is TenantStatus.ACTIVE:
            self._supervise(tenant, passphrase)

    def _supervise(self, tenant: HostedTenant, passphrase: str | None) -> None:
        supervised = self._processes[tenant.name] = TenantProcess(tenant, passphrase)
        supervised.monitor_task = self._tasks.start("tenant process", partial(self._monitor, supervised))

    async def _monitor(self, supervised: TenantProcess) -> None:
        """Keep a tenant running until this task is cancelled, then stop it."""
        wait_s = INITIAL_BACKOFF_S
        try:
            while True:
                started_ms = self._env.monotonic_ms()
                supervised.process = await self._launch(supervised.tenant, supervised.passphrase)
                with waiting():
                    code = await supervised.process.wait()
                if self._env.monotonic_ms() - started_ms > MAX_BACKOFF_S * 1_000:
                    wait_s = INITIAL_BACKOFF_S
                log_path = self.tenants.get_log_path(supervised.tenant.name)
                log.warning("The node of '%s' exited with code %d; see %s", supervised.tenant.name, code, log_path)
                await idle(wait_s)
                wait_s = min(2 * wait_s, MAX_BACKOFF_S)
        finally:
            if supervised.process is not None:
                await _terminate(supervised.process)

    async def _launch(self, tenant: HostedTenant, passphrase: str | None) -> Process:
        path = self.tenants.get_log_path(tenant.name)
        mode = "wb" if path.exists() and path.stat().st_size > MAX_LOG_BYTES else "ab"
        command = sys.executable, "-m", "coopnode", "--home", str(tenant.data_dir.path), "run", "--with-stdin"
        with path.open(mode) as log_file:
            return await asyncio.create_subprocess_exec(
                *command,
                stdin=PIPE,
                stdout=log_file,
                stderr=log_file,
                env=build_tenant_environment(tenant, self._url, passphrase, self._tenant_url_pattern, self._local_url),
                start_new_session=True,  # Ctrl-C goes to the host, which then stops the tenant
            )


def build_tenant_environment(
    tenant: HostedTenant, host_url: str, passphrase: str | None, tenant_url_pattern: str = "", local_url: str = ""
) -> dict[str, str]:
    """Return a tenant's environment variables: the hosting overrides and none of the host's own settings."""
    variables = {name: value for name, value in os.environ.items() if not name.startswith("COOPNODE_")}
    settings = {
        "HOST": "127.0.0.1",
        "PORT": "0",
        "PUBLIC_URL": tenant.get_public_url(host_url, tenant_url_pattern),
        "HOSTED_BY": host_url if tenant_url_pattern else "",
        "TENANT_URL_PATTERN": "",
        "HTTPS": "off",
        "DISCOVERY": "false",
        "REPLICA": "light",
        **dict.fromkeys(("REPLICA_MEMBERS", "REPLICA_REGIONS", "REPLICA_COLLECTIONS"), ""),
        "REPLICA_MAX_RECORDS": "0",
        "WORKERS": "0",
        "REQUESTS_PER_MINUTE": "0",  # the host does the rate limiting, because it sees client addresses
        "MAX_LISTINGS": str(tenant.max_listings),
        "MAX_DISK_MB": str(tenant.max_disk_mb),
        **({} if passphrase is None else {"PASSPHRASE": passphrase}),
    }
    variables |= {f"COOPNODE_{name}": value for name, value in settings.items()}
    if classify_url(host_url) is AddressKind.PUBLIC:  # otherwise the co-op itself is on a private network
        variables[LOCAL_HOST_VARIABLE] = local_url
    variables.pop("NOTIFY_SOCKET", None)  # only the host notifies systemd
    return variables | {"PYTHONPATH": os.pathsep.join(filter(None, sys.path))}


async def _terminate(process: Process) -> None:
    if process.returncode is not None:
        return
    process.terminate()
    try:
        async with asyncio.timeout(STOP_TIMEOUT_S):
            await process.wait()
    except TimeoutError:
        process.kill()
        await process.wait()
