"""Tests for which tenant nodes the supervisor starts and how it configures them.

Running tenant processes is covered by the end-to-end hosting tests.
"""

from __future__ import annotations

import asyncio
import json
import os
from pathlib import Path

import pytest

from coopnode.common import config
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError, NotFoundError
from coopnode.modules.hosting.supervisor import TenantProcess, TenantSupervisor, build_tenant_environment
from coopnode.modules.hosting.tenants import HostedTenant, TenantStatus
from coopnode.node.state import keystore
from tests.support.members import create_data_dir


@pytest.fixture
def supervisor(tmp_path: Path) -> TenantSupervisor:
    return TenantSupervisor(DataDirectory(tmp_path), Environment())


def add_tenant(supervisor: TenantSupervisor, status: TenantStatus = TenantStatus.ACTIVE) -> HostedTenant:
    data_dir = supervisor.tenants.get_data_dir("mill")
    create_data_dir(data_dir.path, "Mill")
    tenant = HostedTenant("mill", data_dir, "ab" * 20, status)
    supervisor.tenants.save(tenant)
    return tenant


@pytest.mark.parametrize("status", [TenantStatus.STOPPED, TenantStatus.MOVED])
async def test_stopped_or_moved_tenant_is_not_started(supervisor: TenantSupervisor, status: TenantStatus) -> None:
    add_tenant(supervisor, status)
    supervisor.start("http://127.0.0.1:8420")
    with pytest.raises(NodeError, match="cannot run here"):
        await supervisor.start_tenant("mill", None)
    with pytest.raises(NodeError, match="moved" if status is TenantStatus.MOVED else "closed"):
        supervisor.locate_tenant("mill")
    with pytest.raises(NotFoundError):
        supervisor.locate_tenant("smith")


async def test_encrypted_keys_require_passphrase(supervisor: TenantSupervisor) -> None:
    tenant = add_tenant(supervisor)
    keys = keystore.load_keys(tenant.data_dir.keys, None)
    keystore.save_keys(tenant.data_dir.keys, keys, "seven brown loaves", os.urandom)
    assert supervisor.is_locked("mill")
    supervisor.start("http://127.0.0.1:8420")
    with pytest.raises(NodeError, match="closed"):
        supervisor.locate_tenant("mill")
    for passphrase in (None, "eight"):
        with pytest.raises(keystore.WrongPassphraseError):
            await supervisor.start_tenant("mill", passphrase)


async def test_concurrent_opens_start_one_node(supervisor: TenantSupervisor, monkeypatch: pytest.MonkeyPatch) -> None:
    add_tenant(supervisor)
    started: list[str] = []

    def fake_start(self: TenantSupervisor, tenant: HostedTenant, passphrase: str | None) -> None:
        started.append(tenant.name)
        self._processes[tenant.name] = TenantProcess(tenant, passphrase)

    monkeypatch.setattr(TenantSupervisor, "_supervise", fake_start)
    await asyncio.gather(supervisor.start_tenant("mill", None), supervisor.start_tenant("mill", None))
    assert started == ["mill"]


async def test_tenant_moved_during_key_load_is_not_started(
    supervisor: TenantSupervisor, monkeypatch: pytest.MonkeyPatch
) -> None:
    add_tenant(supervisor)
    load = keystore.load_keys

    def move_and_load(path: Path, passphrase: str | None) -> keystore.MemberKeys:
        supervisor.tenants.set_status("mill", TenantStatus.MOVED)
        return load(path, passphrase)

    monkeypatch.setattr(keystore, "load_keys", move_and_load)
    await supervisor.start_tenant("mill", None)
    with pytest.raises(NodeError, match="moved"):
        supervisor.locate_tenant("mill")


class FakeProcess:
    """Stand-in for a tenant's node process."""

    pid = 4711
    returncode: int | None = None


async def test_requests_wait_for_starting_tenant(supervisor: TenantSupervisor, monkeypatch: pytest.MonkeyPatch) -> None:
    tenant = add_tenant(supervisor)
    request = asyncio.create_task(supervisor.wait_for_tenant("mill"))
    await asyncio.sleep(0)
    assert not request.done(), "the host accepts requests before its tenants have started"
    process = FakeProcess()
    monkeypatch.setattr(supervisor, "_url", "http://127.0.0.1:8420")
    monkeypatch.setitem(supervisor._processes, "mill", TenantProcess(tenant, None, process))  # type: ignore[arg-type]
    control_info = {"socket": "", "url": "http://127.0.0.1:1", "pid": process.pid}
    tenant.data_dir.runtime_file.write_text(json.dumps(control_info))
    assert await request == (tenant, "http://127.0.0.1:1")
    tenant.data_dir.runtime_file.unlink()
    process.returncode = 1
    with pytest.raises(NodeError, match="is starting up"):
        await supervisor.wait_for_tenant("mill")


def test_tenant_keeps_own_settings_and_gets_host_overrides(
    supervisor: TenantSupervisor, monkeypatch: pytest.MonkeyPatch
) -> None:
    tenant = add_tenant(supervisor)
    config.save_config(
        tenant.data_dir.config,
        config.NodeConfig(name="Mill", currency="CHF", port=80, replica="scoped", replica_regions=("DE",)),
    )
    monkeypatch.setenv("COOPNODE_NAME", "The host")
    monkeypatch.setenv("COOPNODE_PASSPHRASE", "of the host")
    variables = build_tenant_environment(tenant, "https://harbour.example", None)
    assert "COOPNODE_PASSPHRASE" not in variables
    monkeypatch.delenv("COOPNODE_NAME")
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    settings = config.load_config(tenant.data_dir.config)
    assert (settings.max_listings, settings.max_disk_mb) == (tenant.max_listings, tenant.max_disk_mb)
    assert (settings.name, settings.currency, settings.port, settings.replica) == ("Mill", "CHF", 0, "light")
    assert settings.public_url == "https://harbour.example/at/mill"
    assert settings.hosting_url == "https://harbour.example"
    for name, value in build_tenant_environment(
        tenant, "https://harbour.example", None, "https://*.shops.example"
    ).items():
        monkeypatch.setenv(name, value)
    settings = config.load_config(tenant.data_dir.config)
    assert settings.public_url == "https://mill.shops.example"
    assert settings.hosting_url == "https://harbour.example"
