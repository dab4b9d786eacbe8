"""The `coopnode config` commands."""

from __future__ import annotations

import tomllib
from pathlib import Path

from tests.support.cli_runner import NodeCli


def test_settings_can_be_made_before_setup(tmp_path: Path) -> None:
    member = NodeCli(tmp_path)
    member.run_json("config", "set", "host", "0.0.0.0", "trusted_proxies", "10.0.0.1; 10.0.0.2", "images", "no")
    saved = tomllib.loads((member.home / "config.toml").read_text())
    assert saved == {"host": "0.0.0.0", "trusted_proxies": ["10.0.0.1", "10.0.0.2"], "images": False}
    assert member.invoke("config", "get", "port").stdout == "8420\n"


def test_secret_is_prompted_for_and_never_printed(tmp_path: Path) -> None:
    member = NodeCli(tmp_path)
    assert member.invoke("config", "set", "smtp_password", stdin="hunter22\n").exit_code == 0
    assert "hunter22" in (member.home / "config.toml").read_text()
    assert member.invoke("config", "set", "routing_server_url", "https://shop:hunter22@r.example/").exit_code == 0
    for command in (("list",), ("list", "--json"), ("get", "smtp_password"), ("get", "routing_server_url")):
        output = member.invoke("config", *command).output
        assert "(hidden)" in output
        assert "hunter22" not in output


def test_invalid_change_saves_nothing(tmp_path: Path) -> None:
    member = NodeCli(tmp_path)
    assert "Did you mean 'port'?" in member.run_failing("config", "set", "prot", "1")
    assert "from 0 to 65535" in member.run_failing("config", "set", "language", "de", "port", "70000")
    assert "COOPNODE_PORT" in member.run_failing("config", "set", "port", "9000", COOPNODE_PORT="8000")
    assert not (member.home / "config.toml").exists()


def test_invalid_file_can_be_repaired(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node(coop=False)
    (member.home / "config.toml").write_text("port = 70000  # for the till\n")
    member.run_json("config", "set", "port", "9000")
    assert (member.home / "config.toml").read_text() == "port = 9000  # for the till\n"
