"""Tests for `coopnode service`, using a fake systemctl that records its arguments."""

from __future__ import annotations

import errno
import os
import pwd
import socket
from pathlib import Path

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.modules.systemd import cli as service_commands
from coopnode.node.runtime.setup.draft import SetupDraft, save_draft
from tests.support.cli_runner import NodeCli

TOOLS = ("systemctl", "loginctl", "useradd")
CURRENT_USER = pwd.getpwuid(os.geteuid()).pw_name


class FakeSystem:
    """Fake system tools that record their invocations."""

    def __init__(self, folder: Path, patch: pytest.MonkeyPatch) -> None:
        self.call_log = folder / "notes"
        self.units = folder / "units"
        self._patch = patch
        tools = folder / "tools"
        for directory in (tools, self.units, folder / "systemd"):
            directory.mkdir()
        for name in TOOLS:
            (tools / name).write_text(f'#!/bin/sh\necho "{name} $*" >>{self.call_log}\n')
            (tools / name).chmod(0o755)
        patch.setenv("PATH", f"{tools}:{os.environ['PATH']}")
        patch.setenv("XDG_CONFIG_HOME", str(folder / "config"))
        patch.setattr(service_commands, "SYSTEMD_RUNTIME_DIR", folder / "systemd")
        patch.setattr(service_commands, "SYSTEM_UNIT_DIR", self.units)
        patch.setattr(service_commands, "SYSTEM_DATA_DIR", folder / "lib")
        self.set_root(is_root=False)

    def set_root(self, *, is_root: bool) -> None:
        self._patch.setattr(os, "geteuid", lambda: 0 if is_root else 1000)

    def pop_calls(self) -> list[str]:
        calls = self.call_log.read_text().splitlines() if self.call_log.exists() else []
        self.call_log.unlink(missing_ok=True)
        return calls


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeSystem:
    return FakeSystem(tmp_path, monkeypatch)


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path / "mill").init_node(coop=False)


def test_user_installs_shows_and_removes_service(machine: FakeSystem, member: NodeCli, tmp_path: Path) -> None:
    unit = tmp_path / "config" / "systemd" / "user" / "coopnode.service"
    assert "no service" in member.invoke("service", "show").stdout
    printed = member.invoke("service", "install", "--print").stdout
    assert not machine.pop_calls()
    assert not unit.exists()
    result = member.invoke("service", "install")
    assert result.exit_code == 0, result.output
    assert unit.read_text() == printed
    assert f"--home {member.home} run" in printed
    assert machine.pop_calls() == [
        "systemctl --user daemon-reload",
        "systemctl --user enable coopnode",
        "loginctl enable-linger",
        "systemctl --user restart coopnode",
    ]
    assert member.run_json("service", "show") == {"name": "coopnode", "unit": str(unit), "state": "unknown"}
    assert str(unit) in member.invoke("service", "show").stdout
    machine.pop_calls()
    assert member.invoke("service", "remove").exit_code == 0
    assert machine.pop_calls() == ["systemctl --user disable --now coopnode", "systemctl --user daemon-reload"]
    assert not unit.exists()
    assert member.home.exists()
    assert "no service" in member.run_failing("service", "remove")


def test_root_installs_service_under_an_account(machine: FakeSystem, member: NodeCli) -> None:
    machine.set_root(is_root=True)
    result = member.invoke("service", "install", "--user", CURRENT_USER, "--name", "mill")
    assert result.exit_code == 0, result.output
    assert f"sudo -u {CURRENT_USER} " in result.stdout
    unit = (machine.units / "mill.service").read_text()
    assert f"\nUser={CURRENT_USER}\n" in unit
    assert machine.pop_calls()[-1] == "systemctl restart mill"
    assert "'nobody-here' does not exist" in member.run_failing("service", "install", "--user", "nobody-here")


def test_install_without_a_node_starts_the_setup_wizard(machine: FakeSystem, member: NodeCli, tmp_path: Path) -> None:
    machine.set_root(is_root=True)
    fresh = NodeCli(tmp_path / "fresh")
    result = fresh.invoke("service", "install", "--user", CURRENT_USER)
    assert result.exit_code == 0, result.output
    assert "systemctl restart coopnode" in machine.pop_calls()
    draft = SetupDraft("cookie", "abc", urls=["http://127.0.0.1:8420"])
    save_draft(DataDirectory(fresh.home), draft)  # as the service does before systemctl returns
    result = fresh.invoke("service", "install", "--user", CURRENT_USER)
    assert "http://127.0.0.1:8420/setup/link/abc" in result.stdout
    assert fresh.home.stat().st_mode & 0o777 == 0o700


def test_missing_systemd_suggests_running_directly(
    machine: FakeSystem, member: NodeCli, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(service_commands, "SYSTEMD_RUNTIME_DIR", tmp_path / "nothing")
    assert f"--home {member.home} run" in member.run_failing("service", "install")
    assert "[Service]" in member.invoke("service", "install", "--print").stdout
    assert not machine.pop_calls()


def test_install_rejects_unusable_configurations(machine: FakeSystem, member: NodeCli, tmp_path: Path) -> None:
    assert "Only root can use --user" in member.invoke("service", "install", "--user", CURRENT_USER).output
    assert "letters" in member.invoke("service", "install", "--name", "a/b").output
    with member.run_node():
        assert "already running" in member.run_failing("service", "install")
    member.invoke("key", "protect", COOPNODE_PASSPHRASE="horse")
    assert "--passphrase-file" in member.run_failing("service", "install")
    secret = member.write_file("horse\n", "passphrase")
    assert member.invoke("service", "install", "--passphrase-file", secret).exit_code == 0
    unit = tmp_path / "config" / "systemd" / "user" / "coopnode.service"
    assert f"COOPNODE_PASSPHRASE_FILE={secret}" in unit.read_text()
    unit.write_text("[Service]\nExecStart=/bin/true\n")
    assert "was not written by" in member.run_failing("service", "install", "--passphrase-file", secret)
    assert "was not written by" in member.run_failing("service", "remove")


def test_inaccessible_executable_is_reported(
    machine: FakeSystem, member: NodeCli, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    machine.set_root(is_root=True)
    closed = tmp_path / "closed"
    closed.mkdir(mode=0o700)
    monkeypatch.setattr(service_commands, "_get_program", lambda: (str(closed / "bin" / "coopnode"),))
    assert "cannot access" in member.run_failing("service", "install")
    assert not machine.pop_calls()


def test_root_does_not_open_another_users_directory(member: NodeCli, monkeypatch: pytest.MonkeyPatch) -> None:
    if os.getuid() != 0:
        pytest.skip("kernel: changing file ownership requires root")
    os.chown(member.home, 65534, 65534)
    assert "sudo -u 'nobody'" in member.run_failing("status")
    monkeypatch.setattr(os, "geteuid", lambda: 65534)
    assert member.invoke("status").exit_code == 0


def test_node_notifies_systemd_when_ready(member: NodeCli, tmp_path: Path) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(tmp_path / "notify"))
        systemd.settimeout(30)
        with member.run_node(NOTIFY_SOCKET=str(tmp_path / "notify")):
            assert systemd.recv(100) == b"READY=1"


def test_unavailable_port_is_reported(member: NodeCli, monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        assert f"Port {port} on 127.0.0.1 is already in use" in member.run_failing("run", "--port", str(port))
    bind = socket.socket.bind

    def deny_privileged_port(sock: socket.socket, address: tuple[str, int]) -> None:
        if address[1] == 443:
            raise PermissionError(errno.EACCES, "Permission denied")
        bind(sock, address)

    monkeypatch.setattr(socket.socket, "bind", deny_privileged_port)
    assert "Permission denied for port 443" in member.run_failing("run", "--port", "443")
