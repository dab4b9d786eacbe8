"""Error cases of `coopnode host` and `coopnode init --from`. The success cases are in tests/e2e."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.modules.hosting.tenants import (
    DEFAULT_MAX_DISK_MB,
    DEFAULT_MAX_LISTINGS,
    HostedTenant,
    TenantRegistry,
    TenantStatus,
)
from coopnode.node.runtime.archives import archive
from tests.support.cli_runner import NodeCli


@pytest.fixture
def host(tmp_path: Path) -> NodeCli:
    """Return a stopped host node with one hosted seller."""
    member = NodeCli(tmp_path / "host").init_node()
    mill = NodeCli(member.home / "hosted" / "mill")
    mill.home = mill.work_dir
    mill.init_node()
    TenantRegistry(DataDirectory(member.home)).save(HostedTenant("mill", DataDirectory(mill.home), "ab" * 20))
    return member


def test_help_shows_default_limits(host: NodeCli) -> None:
    output = host.invoke("host", "add", "--help").output
    assert f"Default: {DEFAULT_MAX_LISTINGS}" in output
    assert f"Default: {DEFAULT_MAX_DISK_MB}" in output


def test_adding_sellers_requires_a_running_node(host: NodeCli) -> None:
    assert "No node is running" in host.run_failing("host", "add", "anna")
    assert "No node is running" in host.run_failing("host", "start", "mill")
    assert "No node is running" in host.run_failing("host", "import", "file", "anna")
    assert host.run_json("host", "list")["sellers"][0]["status"] == "not running"


@pytest.mark.parametrize("command", [("login",), ("start",), ("stop",), ("remove",), ("export", "file")])
def test_unknown_seller_is_reported(host: NodeCli, command: tuple[str, ...]) -> None:
    name, *args = command
    assert "There is no hosted seller named 'smith'" in host.run_failing("host", name, "smith", *args)


def test_removing_the_only_copy_of_keys_requires_a_flag(host: NodeCli) -> None:
    assert "their keys exist only here" in host.run_failing("host", "remove", "mill")
    assert (host.home / "hosted" / "mill" / "keys.json").exists()
    assert host.run_json("host", "remove", "mill", "--force")["removed"]
    assert not (host.home / "hosted" / "mill").exists()
    assert "0 sellers" in host.invoke("host", "list").stdout


def test_exported_seller_cannot_be_started(host: NodeCli) -> None:
    existing = Path(host.write_file("something", "there"))
    assert "already exists" in host.run_failing("host", "export", "mill", str(existing))
    assert TenantRegistry(DataDirectory(host.home)).get("mill").status is TenantStatus.ACTIVE, "the status is unchanged"
    missing = host.work_dir / "nowhere" / "mill.coopnode"
    assert "No such file" in host.run_failing("host", "export", "mill", str(missing))
    assert TenantRegistry(DataDirectory(host.home)).get("mill").status is TenantStatus.STOPPED, (
        "the seller can be restarted"
    )
    assert host.run_json("host", "stop", "mill")["status"] == "stopped"
    packed = host.run_json("host", "export", "mill", str(host.work_dir / "mill.coopnode"))
    assert len(packed["code"]) == 39
    assert "has moved" in host.run_failing("host", "start", "mill")
    assert "has moved" in host.run_failing("host", "stop", "mill")
    assert "has moved" in host.run_failing("host", "login", "mill")


def test_init_from_archive(host: NodeCli, tmp_path: Path) -> None:
    file = tmp_path / "mill.coopnode"
    code = archive.export_node(DataDirectory(host.home / "hosted" / "mill"), file, Environment())
    new = NodeCli(tmp_path / "new")
    assert "eight groups" in new.run_failing("init", "--from", str(file), "--code", "ABCD")
    assert "No such file" in new.run_failing("init", "--from", str(tmp_path / "other"), "--code", code)
    assert "not an archive" in new.run_failing("init", "--from", host.write_file("x" * 100), "--code", code)
    assert "--passphrase cannot be combined with --from" in new.run_failing("init", "--from", str(file), "--passphrase")
    assert "is not a currency" in NodeCli(tmp_path / "third").run_misused(
        "init", "--from", str(file), "--code", code, "--currency", "dollar"
    )
    result = new.invoke("init", "--from", str(file), "--port", "8422", stdin=f"{code}\n")
    assert "Imported the node of 'Mill'" in result.stdout
    settings = (new.home / "config.toml").read_text()
    assert "port = 8422" in settings
    assert 'name = "Mill"' in settings
    assert "Choose another directory with --home" in new.run_failing("init", "--from", str(file), "--code", code)


def test_relative_home_is_made_absolute(host: NodeCli, monkeypatch: pytest.MonkeyPatch) -> None:
    """A node records its socket's path for commands that run in other directories."""
    home = host.home
    host.home = Path(host.home.name)
    monkeypatch.chdir(home.parent)
    assert f"No node is running in {home}" in host.run_failing("host", "requests")
