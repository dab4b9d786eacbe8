"""Tests for settings: validation errors, environment overrides and round trips."""

from __future__ import annotations

from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.common import config
from coopnode.common.config import NodeConfig
from coopnode.common.errors import NodeError
from tests.support.randomness import HYPOTHESIS_SETTINGS

pytestmark = pytest.mark.quick


@pytest.fixture(autouse=True)
def _clear_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in NodeConfig.__slots__:
        monkeypatch.delenv(f"COOPNODE_{name.upper()}", raising=False)


def test_missing_or_empty_file_gives_defaults(tmp_path: Path) -> None:
    assert config.load_config(tmp_path / "config.toml") == NodeConfig()
    (tmp_path / "config.toml").write_text("")
    assert config.load_config(tmp_path / "config.toml") == NodeConfig()


@given(
    st.text(st.characters(codec="utf-8", exclude_categories=["Cc", "Cs"]), min_size=1, max_size=30),
    st.integers(0, 65_535),
    st.booleans(),
)
@HYPOTHESIS_SETTINGS
def test_settings_round_trip(tmp_path_factory: pytest.TempPathFactory, name: str, port: int, discovery: bool) -> None:
    path = tmp_path_factory.mktemp("settings") / "config.toml"
    settings = NodeConfig(name=name, port=port, discovery=discovery, smtp_user=name)
    config.save_config(path, settings)
    assert config.load_config(path) == settings


@pytest.mark.parametrize("name", ['"', "\\", '\\"', "'''", "a\u2028b", "🥖 Bäckerei", "#x"])
def test_names_with_special_characters_round_trip(tmp_path: Path, name: str) -> None:
    config.save_config(tmp_path / "config.toml", NodeConfig(name=name))
    assert config.load_config(tmp_path / "config.toml").name == name


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("nmae = 'x'", "'nmae' in {path} is not a setting. Did you mean 'name'?"),
        ("nobody = 1", "'nobody' in {path} is not a setting. The settings are: name, currency"),
        ("prot = 8420", "'prot' in {path} is not a setting. Did you mean 'port'?"),
        ("Public-URL = ''", "'Public-URL' in {path} is not a setting. Did you mean 'public_url'?"),
        ("trusted_proxies = ['proxy']", "'trusted_proxies' in {path} is invalid: 'proxy' does not appear to be"),
        (
            "trusted_proxies = ['0.0.0.0/0']",
            "'trusted_proxies' in {path} is invalid: this would let any client spoof its address",
        ),
        ("port = '8420'", "'port' in {path} must be an integer, not '8420'."),
        ("port = true", "'port' in {path} must be an integer, not True."),
        ("port = 84.0", "'port' in {path} must be an integer, not 84.0."),
        ("port = 65536", "'port' in {path} must be from 0 to 65535, not 65536."),
        ("port = -1", "'port' in {path} must be from 0 to 65535, not -1."),
        ("guest_checkouts_per_hour = -1", "'guest_checkouts_per_hour' in {path} must be from 0 to 100000, not -1."),
        ("guest_retention_days = 0", "'guest_retention_days' in {path} must be from 1 to 3650, not 0."),
        (
            "requests_per_minute = -1",
            "'requests_per_minute' in {path} must be from 0 to 1000000, not -1.",
        ),
        ("log_level = 'loud'", "'log_level' in {path} must be one of debug, info, warning, error, not 'loud'."),
        ("log_format = 'xml'", "'log_format' in {path} must be one of text, json, not 'xml'."),
        (
            "metrics_allowed_networks = ['here']",
            "'metrics_allowed_networks' in {path} must be addresses such as 192.0.2.7, or networks",
        ),
        ("discovery = 1", "'discovery' in {path} must be true or false, not 1."),
        ("name = 5", "'name' in {path} must be a quoted string, not 5."),
        ("name = ", "The settings in {path} cannot be read:"),
        ("port = 1\nport = 2", "The settings in {path} cannot be read: a setting is defined twice"),
        (
            "public_url = 'mill.example'",
            "'public_url' in {path} must begin with http:// or https://, not 'mill.example'",
        ),
        (
            "public_url = 'https://mill.example:22'",
            "'public_url' in {path} must be a host with an optional port (80, 443",
        ),
        ("public_url = 'https://mill.example:x'", "'public_url' in {path} must be a host with an optional port"),
        ("public_url = 'https://mill .example'", "'public_url' in {path} must be a host with an optional port"),
        ("public_url = 'https://'", "'public_url' in {path} must be a host with an optional port"),
        ("host = ''", "'host' in {path} must not be empty: use 127.0.0.1 for local access only"),
        ("replica = 'some'", '\'replica\' in {path} must be "full", "scoped" or "light", not \'some\'.'),
        ("replica_members = 'anna'", "'replica_members' in {path} must be a list of quoted strings"),
        ("replica_members = [1]", "'replica_members' in {path} must be a list of quoted strings"),
        ("replica_members = ['anna']", "'replica_members' in {path} has no effect while 'replica' is \"full\""),
        (
            "replica = 'light'\nreplica_max_records = 5",
            "'replica_max_records' in {path} has no effect while 'replica' is \"light\"",
        ),
        ("max_images_mb = -1", "'max_images_mb' in {path} must be 0 or more, not -1."),
        ("replica = 'scoped'\nreplica_max_records = -1", "'replica_max_records' in {path} must be 0 or more, not -1."),
        (
            "replica = 'scoped'\nreplica_collections = ['Listing']",
            "'replica_collections' in {path} is invalid: a collection name must be 1 to 32 characters from a-z",
        ),
        (
            "replica = 'scoped'\nreplica_regions = ['Bavaria']",
            "'replica_regions' in {path} is invalid: 'Bavaria' is not a region: use a two-letter country code",
        ),
        ("[name]", "'name' in {path} must be a quoted string, not {{}}."),
    ],
)
def test_invalid_setting_is_named_in_error(tmp_path: Path, text: str, sentence: str) -> None:
    path = tmp_path / "config.toml"
    path.write_text(text)
    with pytest.raises(NodeError) as caught:
        config.load_config(path)
    assert str(caught.value).startswith(sentence.format(path=path))


def test_list_settings_round_trip_and_load_from_environment(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "config.toml"
    settings = NodeConfig(
        replica="scoped",
        replica_members=('Anna\'s, "the" shop', "4fe1a2"),
        replica_regions=("DE", "52.5,13.4,30"),
        replica_collections=("listing",),
        replica_max_records=500,
    )
    config.save_config(path, settings)
    assert config.load_config(path) == settings
    monkeypatch.setenv("COOPNODE_REPLICA_MEMBERS", "Bert; 0a0b0c ;")
    monkeypatch.setenv("COOPNODE_REPLICA_REGIONS", "48.1,11.6,5;FR")
    loaded = config.load_config(path)
    assert loaded.replica_members == ("Bert", "0a0b0c")
    assert loaded.replica_regions == ("48.1,11.6,5", "FR")


@pytest.mark.parametrize(
    ("written", "advice"),
    [
        (b'port = 1\nname = "B\xe4cker"', "line 2 is not valid UTF-8. Save the file as UTF-8."),
        ("name = \u201cMill\u201d".encode(), 'Strings need straight quotes, "like this".'),
        (b"name = Mill", 'Strings need straight quotes, "like this".'),
        (b"discovery = Yes", "Use true or false, in lowercase."),
        pytest.param(b"name = " + b"[" * 2_000, "brackets are nested too deeply.", id="brackets"),
    ],
)
def test_syntax_error_includes_a_hint(tmp_path: Path, written: bytes, advice: str) -> None:
    (tmp_path / "config.toml").write_bytes(written)
    with pytest.raises(NodeError, match="cannot be read: ") as caught:
        config.load_config(tmp_path / "config.toml")
    assert str(caught.value).endswith(advice)


def test_file_with_bom_and_crlf_is_read(tmp_path: Path) -> None:
    path = tmp_path / "config.toml"
    path.write_bytes(b'\xef\xbb\xbfname = "Mill"\r\nport = 1\r\n')
    config.update_setting(path, "port", 2)
    assert config.load_config(path) == NodeConfig(name="Mill", port=2)


def test_update_keeps_comments_and_order(tmp_path: Path) -> None:
    path = tmp_path / "config.toml"
    path.write_text('# Ours\nport = 1  # behind the proxy\nname = "Mill"')
    config.update_setting(path, "port", 2)
    config.update_setting(path, "replica_members", ("Ada",))
    assert path.read_text() == '# Ours\nport = 2  # behind the proxy\nname = "Mill"\nreplica_members = ["Ada"]\n'


def test_control_characters_round_trip(tmp_path: Path) -> None:
    path = tmp_path / "config.toml"
    settings = NodeConfig(smtp_password="".join(map(chr, range(160))) + "\\e\\\x1b")
    config.save_config(path, settings)
    assert config.load_config(path) == settings


def test_public_url_is_normalized(tmp_path: Path) -> None:
    (tmp_path / "config.toml").write_text('public_url = "https://mill.example/ "')
    assert config.load_config(tmp_path / "config.toml").public_url == "https://mill.example"


def test_environment_overrides_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "config.toml"
    config.save_config(path, NodeConfig(name="of the file", port=1))
    for name, text in {"NAME": "of the world", "PORT": "8000", "DISCOVERY": "False", "HOST": "::"}.items():
        monkeypatch.setenv(f"COOPNODE_{name}", text)
    assert config.load_config(path) == NodeConfig(name="of the world", port=8_000, discovery=False, host="::")


@pytest.mark.parametrize(
    ("name", "text", "sentence"),
    [
        ("PORT", "eighty", "COOPNODE_PORT must be an integer, not 'eighty'."),
        ("PORT", "", "COOPNODE_PORT must be an integer, not ''."),
        ("PORT", "٣", "COOPNODE_PORT must be an integer, not '٣'."),
        (
            "HOST",
            "",
            "COOPNODE_HOST must not be empty: use 127.0.0.1 for local access only, or 0.0.0.0 for all interfaces.",
        ),
        ("PUBLIC_URL", "mill.example", "COOPNODE_PUBLIC_URL must begin with http:// or https://, not 'mill.example'."),
        ("DISCOVERY", "perhaps", "COOPNODE_DISCOVERY must be true or false, not 'perhaps'."),
    ],
)
def test_invalid_environment_variable_is_named_in_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, text: str, sentence: str
) -> None:
    monkeypatch.setenv(f"COOPNODE_{name}", text)
    with pytest.raises(NodeError) as caught:
        config.load_config(tmp_path / "config.toml")
    assert str(caught.value) == sentence


def test_misspelled_environment_variable_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COOPNODE_SERVICE_PORT", "80")  # set by container engines
    monkeypatch.setenv("COOPNODE_HOME", "/srv")
    assert config.load_config(tmp_path / "config.toml") == NodeConfig()
    monkeypatch.setenv("COOPNODE_PUBLICURL", "https://mill.example")
    with pytest.raises(NodeError, match=r"COOPNODE_PUBLICURL is not a setting. Did you mean COOPNODE_PUBLIC_URL\?"):
        config.load_config(tmp_path / "config.toml")
