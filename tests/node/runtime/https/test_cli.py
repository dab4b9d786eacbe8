"""`coopnode https` and its settings, without an authority. tests/browser/test_https.py runs it against one."""

from __future__ import annotations

from ipaddress import ip_address
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.config import NodeConfig, load_config, save_config
from coopnode.common.errors import NodeError
from coopnode.node.cli.commands.https import _get_public_url
from coopnode.node.p2p import address_policy
from coopnode.node.runtime.https import acme_client
from tests.support.cli_runner import NodeCli


@pytest.mark.parametrize(
    ("address", "configured", "expected"),
    [
        ("Bäckerei.example", "", "https://xn--bckerei-5wa.example"),
        ("http://shop.example/", "https://old.example", "https://shop.example"),
        ("2001:db8::7", "", "https://[2001:db8::7]"),
        (None, "http://shop.example:8420", "https://shop.example"),
        (None, "https://shop.example:8443", "https://shop.example:8443"),
        (None, "", "https://203.0.113.7"),
    ],
)
def test_public_url(monkeypatch: pytest.MonkeyPatch, address: str | None, configured: str, expected: str) -> None:
    monkeypatch.setattr(address_policy, "find_public_ips", lambda: [ip_address("203.0.113.7")])
    assert _get_public_url(address, NodeConfig(public_url=configured)) == expected


@pytest.mark.parametrize(
    ("settings", "advice"),
    [
        ({"https": "on"}, "one of off, auto"),
        ({"public_url": ""}, "needs a 'public_url'"),
        ({"public_url": "http://shop.example"}, "needs a 'public_url'"),
        ({"public_url": "https://shop.example/at/anna"}, "without a path"),
        ({"tenant_url_pattern": "https://*.shops.example"}, "wildcard certificate"),
        ({"port": 80}, "three different ports"),
        ({"acme_directory_url": "http://ca.example"}, "must begin with https://"),
    ],
)
def test_contradictory_settings_are_rejected(tmp_path: Path, settings: dict[str, Any], advice: str) -> None:
    valid: dict[str, Any] = {"https": "auto", "public_url": "https://shop.example"}
    save_config(tmp_path / "config.toml", NodeConfig(**valid | settings))
    with pytest.raises(NodeError, match=advice):
        load_config(tmp_path / "config.toml")


def test_enable_shows_terms_once_and_changes_nothing_on_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    member = NodeCli(tmp_path).init_node(coop=False)
    path = member.home / "config.toml"
    terms_url = "https://ca.example/terms"
    monkeypatch.setattr(acme_client, "fetch_terms_url", lambda *_: terms_url)
    monkeypatch.setattr(address_policy, "find_public_ips", list)
    before = path.read_text()
    assert "no public IP address" in member.run_failing("https", "enable")
    assert "not a domain name" in member.run_failing("https", "enable", "shop..example")
    assert "cannot be reached from the internet" in member.run_failing("https", "enable", "192.168.1.5")
    error = member.run_failing("https", "enable", "shop.example", COOPNODE_PUBLIC_URL="https://other.example")
    assert "COOPNODE_PUBLIC_URL overrides" in error
    assert path.read_text() == before
    assert terms_url in member.invoke("https", "enable", "shop.example", "--accept-terms").stdout
    assert terms_url not in member.invoke("https", "enable", "new.example").stdout
    config = load_config(path)
    assert (config.https, config.public_url, config.acme_accepted_terms) == ("auto", "https://new.example", terms_url)
    assert "no longer at https://new.example" in member.invoke("https", "disable").stdout
    config = load_config(path)
    assert (config.https, config.public_url) == ("off", "")
    assert "already off" in member.invoke("https", "disable").stdout


@pytest.mark.on_file
def test_backup_omits_tls_keys_and_restore_keeps_them(tmp_path: Path) -> None:
    old = NodeCli(tmp_path / "old").init_node(coop=False)
    new = NodeCli(tmp_path / "new")
    (old.home / "tls").mkdir()
    (old.home / "tls" / "certificate.pem").write_text("secret")
    backup = str(tmp_path / "mill.backup")
    old.run_json("backup", backup)
    assert new.invoke("restore", backup, stdin=old.recovery_key).exit_code == 0
    assert not (new.home / "tls").exists()
    assert old.invoke("restore", backup, stdin=old.recovery_key).exit_code == 0
    assert (old.home / "tls" / "certificate.pem").read_text() == "secret"
