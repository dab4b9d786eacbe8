"""Nothing in an imported archive gives a hosted shop more than its own forms allow."""

from __future__ import annotations

from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest
from aiohttp import web

from coopnode.common import config
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.modules.feeds.rpc_schemas import AddFeed
from coopnode.modules.feeds.run_log import FeedTrigger
from coopnode.modules.feeds.service import get_scheduler
from coopnode.modules.hosting.supervisor import build_tenant_environment
from coopnode.modules.hosting.tenants import HostedTenant, TenantRegistry
from coopnode.node.p2p import address_policy
from coopnode.node.runtime.archives import archive
from coopnode.node.state.context import open_context
from tests.modules.feeds.harness import serve_http
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, MemberNode, running_node

pytestmark = pytest.mark.on_file
CSV = "sku,title,price\ns1,Salary,1.00\n"


def move_to_host(coop: LocalCoop, max_disk_mb: int = 0) -> HostedTenant:
    coop.close()
    file = coop.path / "mill.coopnode"
    registry = TenantRegistry(DataDirectory(coop.path / "host"))
    code = archive.export_node(coop.shops[0].context.data_dir, file, Environment())
    tenant = HostedTenant("mill", registry.get_data_dir("mill"), "ab" * 20)
    archive.import_node(file, code, tenant.data_dir, max_disk_mb)
    registry.save(tenant)
    return tenant


async def serve_csv(_: web.Request) -> web.Response:
    return web.Response(text=CSV)


def test_imported_settings_count_only_if_the_host_grants_them(tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    forbidden = {
        **dict.fromkeys(("geocoder_url", "routing_server_url"), "http://10.0.0.1"),
        "backup_directory": "/etc",
        "database_url": "postgresql:///host",
        "smtp_server": "127.0.0.1:25",
        "port_mapping": "on",
    }
    config.update_settings(coop.add_node("Mill").context.data_dir.config, forbidden | {"email": "a@mill.example"})
    path = move_to_host(coop).data_dir.config
    allowed = config.NodeConfig(name="Mill", email="a@mill.example")
    config.update_setting(path, "language", "en")
    assert config.load_config(path) == allowed
    config.update_setting(path, "backup_directory", "/srv")
    for server in ("localhost:2525", "mail.example", ""):
        config.update_setting(path, "smtp_server", server)
        assert config.load_config(path) == replace(allowed, backup_directory="/srv", smtp_server=server)
    TenantRegistry(DataDirectory(tmp_path / "host")).delete("mill")
    assert list(path.parent.parent.iterdir()) == [], "the next tenant of this name would inherit the grants"


async def test_imported_feeds_reach_neither_files_nor_the_private_network(tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    file = tmp_path / "private" / "salaries.csv"
    file.parent.mkdir()
    file.write_text(CSV)
    (shop,) = coop.create("Mill")
    async with serve_http(serve_csv) as url:
        sources = {"file": str(file), "directory": str(file.parent), "url": f"{url}/a.csv"}
        for kind, source in sources.items():
            shop.run_operation(rpc(AddFeed), name=kind, source=source, kind=kind)
        with closing(MemberNode(*open_context(move_to_host(coop).data_dir, Environment(), None))) as tenant:
            async with running_node(tenant) as running:
                for kind in sources:
                    run = await get_scheduler(running.node).run(kind, FeedTrigger.MANUAL)
                    assert ("private network" if kind == "url" else "cannot read files") in str(run.error_message)


async def test_only_private_peer_of_a_public_hosts_tenant_is_the_host(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    tenant = HostedTenant("mill", DataDirectory(tmp_path), "ab" * 20)
    policy = address_policy.get_address_policy(address_policy.AddressSource.OPERATOR, "")
    async with (
        serve_http(serve_csv) as host,
        serve_http(serve_csv) as other,
        address_policy.open_client(policy) as client,
    ):
        for name, value in build_tenant_environment(tenant, "https://host.example", None, "", host).items():
            monkeypatch.setenv(name, value)
        assert await (await client.get(host)).text() == CSV
        with pytest.raises(address_policy.AddressNotAllowedError):
            await client.get(other)


def test_archive_cannot_unpack_beyond_the_disk_quota(tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    coop.add_node("Mill").context.data_dir.columns.write_bytes(bytes(6_000_000))
    with pytest.raises(NodeError, match="more than 5 MB"):
        move_to_host(coop, max_disk_mb=5)
    assert list((tmp_path / "host" / "hosted").iterdir()) == []
