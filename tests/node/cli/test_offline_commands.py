"""Tests for commands that work directly on the data directory while the node is stopped."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from coopnode.protocol.limits import EPOCHS_PER_ERA, EPOCHS_PER_KEY
from tests.support.cli_runner import NodeCli


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path)


def test_init_shows_recovery_key_once(member: NodeCli) -> None:
    result = member.invoke("init", "--name", "Mill Street Bakery")
    assert result.exit_code == 0
    recovery = next(line.strip() for line in result.stdout.splitlines() if line.count("-") == 13)
    assert "key rotate --recovery" in result.stdout
    compact = recovery.replace("-", "").encode()
    assert not any(compact in path.read_bytes() for path in member.home.rglob("*") if path.is_file())
    assert (member.home / "keys.json").stat().st_mode & 0o077 == 0
    assert "already" in member.run_failing("init")


def test_init_rejects_database_without_keys(member: NodeCli) -> None:
    member.init_node()
    (member.home / "keys.json").unlink()
    assert "but not its keys" in member.run_failing("init")


@pytest.mark.parametrize("options", [("--name", " "), ("--name", "x" * 121), ("--name", "a\x1b")])
def test_init_rejects_invalid_settings(member: NodeCli, options: tuple[str, str]) -> None:
    member.run_failing("init", *options)
    assert not member.home.exists()


def test_init_rejects_an_unknown_currency(member: NodeCli) -> None:
    assert "is not a currency" in member.run_misused("init", "--currency", "dollar")
    assert not member.home.exists()


def test_home_option_overrides_environment(member: NodeCli) -> None:
    member.init_node()
    elsewhere = NodeCli(member.work_dir)
    result = elsewhere.invoke("status", "--json", COOPNODE_HOME="/nowhere")
    assert json.loads(result.stdout)["data_dir"] == str(member.home)


def test_commands_that_need_a_coop_say_so(member: NodeCli) -> None:
    member.init_node(coop=False)
    for args in (("coop", "show"), ("vote", "show"), ("vote", "propose", "Hm?"), ("coop", "invite")):
        assert "coop create" in member.run_failing(*args) or args == ("coop", "invite")
    assert member.run_json("status")["coop"] is None
    assert member.invoke("status").exit_code == 0


@pytest.mark.parametrize("quantity", ["many", "+-3", "1.250", "1e9", "99999999999999999999", ""])
def test_invalid_quantities_are_rejected(member: NodeCli, quantity: str) -> None:
    member.init_node()
    member.add_products()
    assert "as a number" in member.run_failing("stock", "set", "A1", quantity)
    assert member.run_json("stock", "list")["listings"][0]["quantity"] == "12"


def test_signed_quantities_add_and_subtract(member: NodeCli) -> None:
    member.init_node()
    member.add_products()
    assert "A1: 17 (was 12)" in member.invoke("stock", "set", "A1", "+5").output
    assert "A1: 15 (was 17)" in member.invoke("stock", "set", "A1", "-2", "--reason", "waste").output
    assert "Only 15" in member.run_failing("stock", "set", "A1", "-16")
    assert "waste" in member.invoke("stock", "history", "A1").output


def test_stock_add_parses_values_like_an_import(member: NodeCli) -> None:
    member.init_node()
    args = ["--price", "4,20", "--quantity", "2.5", "--unit", "kg", "--gtin", "4006381333931", "--text", "Fresh"]
    more_args = [
        "--category",
        "Food > Bread",
        "--tag",
        "rye",
        "--tag",
        "dark",
        "--brand",
        "Mill",
        "--url",
        "https://x.example",
    ]
    assert member.invoke("stock", "add", "R1", "Rye bread", *args, *more_args).exit_code == 0
    listing = member.run_json("search", "rye")["listings"][0]
    assert (listing["price"]["text"], listing["unit"], listing["category"]) == ("4.20 EUR", "KGM", ["Food", "Bread"])
    assert listing["stock"][0]["quantity"] == "2.5"
    assert member.invoke("stock", "add", "K1", "Dates", "--price", "1250", "--currency", "JPY").exit_code == 0
    assert "decimals" in member.run_failing("stock", "add", "K1", "Dates", "--price", "1.5", "--currency", "JPY")
    assert "negative" in member.run_failing("stock", "add", "K2", "Dates", "--price", "-3")
    assert "check digit" in member.run_failing("stock", "add", "K2", "Dates", "--gtin", "4006381333932")
    assert "unit" in member.run_failing("stock", "add", "K2", "Dates", "--unit", "bushel")
    assert "not a valid SKU" in member.run_failing("stock", "add", "x" * 65, "Dates")
    assert "title" in member.run_failing("stock", "add", "K2", "x" * 16_384)
    assert member.list_skus() == ["K1", "R1"]


def test_search_works_offline(member: NodeCli) -> None:
    member.init_node()
    member.add_products()
    assert [entry["sku"] for entry in member.run_json("search", "bread")["listings"]] == ["A1"]
    assert member.run_json("search")["total"] == 2
    assert member.run_json("search", "--limit", "1", "--offset", "1")["listings"][0]["sku"] in ("A1", "B2")
    output = member.invoke("search", "flour").stdout
    assert "Flour" in output
    assert "1.10 EUR" in output
    assert member.invoke("search", "nothing of the kind").stdout == "0 listings found.\n"


def test_control_characters_are_replaced_in_output(member: NodeCli) -> None:
    member.init_node()
    member.invoke("stock", "add", "A1", "Nice \u202eprice\u202c \u05dc\u05d7\u05dd 🥐")
    output = member.invoke("stock", "list").stdout + member.invoke("search").stdout
    assert "\u202e" not in output
    assert output.count("Nice \ufffdprice\ufffd \u05dc\u05d7\u05dd 🥐") == 2
    assert member.run_json("stock", "list")["listings"][0]["title"].startswith("Nice \u202eprice")
    assert "control" in member.run_failing("stock", "add", "A\x1b1", "Bread")
    error = member.run_failing("stock", "set", "\x1b[2J", "3")
    assert "\x1b" not in error


def test_voting_in_a_single_member_coop(member: NodeCli) -> None:
    member.init_node()
    proposed = member.invoke("vote", "propose", "Open on Mondays?", "--text", "One\nTwo")
    poll = proposed.stdout.splitlines()[-1]
    assert proposed.stderr == ""  # There are no other members to notify.
    assert "Voting begins on" in proposed.stdout
    assert member.run_json("vote", "cast", poll[:6], "abstain")["state"] == "notice"
    assert "One\nTwo" in member.invoke("vote", "show", poll[:8]).stdout
    assert [entry["state"] for entry in member.run_json("vote", "show")["proposals"]] == ["notice"]
    assert "No proposal ID starts with" in member.run_failing("vote", "show", "ffff")


def test_coop_create_show_invite(member: NodeCli) -> None:
    member.init_node(coop=False)
    created = member.run_json("coop", "create", "Valley")
    assert "already" in member.run_failing("coop", "create", "Hill")
    assert created["coop_id"] in member.invoke("coop", "show").stdout
    assert "random port" in member.run_failing("coop", "invite")
    invitation = member.invoke("coop", "invite", "--uses", "2", COOPNODE_PORT="8420").stdout.strip()
    assert member.run_json("coop", "invite", COOPNODE_PORT="8420")["endpoints"] == ["http://127.0.0.1:8420"]
    assert "Nothing was changed" in member.run_failing("coop", "join", invitation)
    joiner = NodeCli(member.work_dir / "other").init_node(coop=False)
    assert "invalid or incomplete" in joiner.run_failing("coop", "join", invitation[:-3])
    assert "invalid or incomplete" in joiner.run_failing("coop", "join", "nonsense")


def test_profile_status_and_recover(member: NodeCli) -> None:
    member.init_node()
    args = ("--country", "DE", "--location", "52.5163,13.3777", "--language", "de", "--language", "en")
    assert member.invoke("profile", "set", *args, "--address", "Street 1").exit_code == 0
    profile = member.run_json("coop", "show")["members"][0]["profile"]
    assert profile["place"] == {"lat_e7": 525_163_000, "lon_e7": 133_777_000}
    assert (profile["name"], profile["languages"]) == ("Mill", ["de", "en"])
    for place in ("somewhere", "1", "1,2,3", "1e999,1", "100,0"):
        member.run_failing("profile", "set", "--location", place)
    for command in ("recover", "status", "coop show"):
        assert member.invoke(*command.split()).exit_code == 0
        assert member.run_json(*command.split())
    assert "at once" in member.invoke("publish", "--force").output
    assert "No node is running" in member.run_failing("peers")
    assert "No node is running" in member.run_failing("stop")


def test_changing_one_field_loses_no_other(member: NodeCli) -> None:
    shop = NodeCli(member.work_dir / "shop")
    shop.run_json("init", "--name", "Mill")
    shop.run_json("coop", "create", "Valley")
    shop.run_json("stock", "add", "A", "Rye", "--price", "4", "--currency", "CHF", "--text", "Dark", "--brand", "Own")
    assert "would lose: brand, text" in shop.run_failing("stock", "add", "A", "Rye", "--price", "9")
    shop.run_json("stock", "edit", "A", "--price", "9", "--clear", "brand")
    assert shop.run_json("stock", "show", "A")["listing"] == {
        "title": "Rye",
        "price_minor": 900,
        "currency": "CHF",
        "text": "Dark",
    }
    shop.run_json("stock", "add", "A", "Rye", "--replace")
    assert shop.run_json("stock", "show", "A")["listing"] == {"title": "Rye"}


def test_key_rotation_keeps_member_id_and_inventory(member: NodeCli) -> None:
    member.invoke("init", "--port", "0")
    second = NodeCli(member.work_dir / "second")
    recovery = second.run_json("init", "--name", "Mill")["recovery_key"]
    second.invoke("coop", "create", "Valley")
    second.add_products()
    before = second.run_json("status")
    assert second.run_json("key", "rotate")["epoch"] == EPOCHS_PER_KEY
    assert second.invoke("key", "rotate", "--recovery", stdin=f"{recovery.lower()}\n").exit_code == 0
    after = second.run_json("status")
    assert after["member"] == before["member"]
    assert after["published_version"]["epoch"] == EPOCHS_PER_ERA + 1  # asking for lost messages starts an epoch
    assert second.list_skus() == ["A1", "B2"]
    assert "Check the recovery sheet" in second.run_failing("key", "rotate", "--recovery", stdin=f"{recovery[:-1]}2\n")
    assert "Check the recovery sheet" in second.run_failing(
        "key", "rotate", "--recovery", stdin=f"{recovery}\n"
    )  # A recovery key works only once.


def test_encrypted_keys_require_the_passphrase(member: NodeCli) -> None:
    assert member.invoke("init", "--passphrase", stdin="horse\nhorse\n").exit_code == 0
    assert "keys are encrypted" in member.run_failing("coop", "create", "Valley")
    assert "Wrong passphrase" in member.run_failing("coop", "create", "Valley", COOPNODE_PASSPHRASE="cow")
    assert member.invoke("coop", "create", "Valley", COOPNODE_PASSPHRASE="horse").exit_code == 0
    assert "keys are encrypted" in member.run_failing("status")
    assert member.invoke("key", "rotate", COOPNODE_PASSPHRASE="horse").exit_code == 0
    assert "Wrong passphrase" in member.run_failing("key", "rotate", COOPNODE_PASSPHRASE="cow")
    assert member.run_json("status", COOPNODE_PASSPHRASE="horse")["coop"] == "Valley"
    assert "empty" in NodeCli(member.work_dir / "other").run_failing("init", "--passphrase", COOPNODE_PASSPHRASE="")


def test_status_shows_replica_mode(member: NodeCli) -> None:
    member.init_node()
    assert "Replica" not in member.invoke("status").stdout
    light = member.invoke("status", COOPNODE_REPLICA="light")
    assert "Replica: light (stores no other member's products)" in light.stdout
    scoped = member.invoke(
        "status",
        COOPNODE_REPLICA="scoped",
        COOPNODE_REPLICA_MEMBERS="Harbour Tools",
        COOPNODE_REPLICA_REGIONS="DE;52.52,13.40,30",
        COOPNODE_REPLICA_COLLECTIONS="listing",
        COOPNODE_REPLICA_MAX_RECORDS="5000",
    )
    assert (
        "Replica: scoped: members Harbour Tools; regions DE, 52.52,13.40,30; collections listing; catalogs of "
        "up to 5,000 records." in scoped.stdout
    )
    assert "0 of 0 other members fully replicated, 0 of 0 records." in scoped.stdout
    assert "Setting 'replica_members': no known member has the name or ID prefix 'Harbour Tools'" in scoped.stderr
    assert "must be" in member.run_failing("status", COOPNODE_REPLICA="some")
    assert "is not a region" in member.run_failing(
        "status", COOPNODE_REPLICA="scoped", COOPNODE_REPLICA_REGIONS="Bavaria"
    )
