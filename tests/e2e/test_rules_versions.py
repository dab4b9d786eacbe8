"""A co-op activates the rules of the next release, a patched copy of this checkout, while one member stays behind."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode import __version__
from tests.e2e.shop_process import ShopProcess, create_coop, get_proposal_state, wait_for_same_roots, wait_until
from tests.e2e.test_order_messaging import INITIAL_STOCK, add_stock, wait_for_relays
from tests.e2e.test_version_compatibility import ROOT, VersionedShop, hold_vote, search_and_order

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(400)]
INSERTIONS = (
    # An effect, which `--set custom_levy=1` proposes.
    (
        "protocol/governance/effects.py",
        '    "resolve": Effect',
        '"levy": EffectDefinition({}, "number", lambda _, __, old: _set_policy_value(old, "fee_bp", 700), since=2),',
    ),
    (
        "governance/proposal_builder.py",
        "        case rpc_schemas.ResolveEffect():",
        '        case rpc_schemas.SetPolicyEffect("custom_levy"): return {"kind": "levy"}',
    ),
    ("governance/labels.py", '        case "grant_vote":', '        case "levy": return make_phrase("raises a levy")'),
    # A parameter.
    (
        "protocol/governance/parameters.py",
        '    "branding":',
        '"stalls": PolicyParameter(1, "market stalls", 1, 9, decision=ORDINARY, since=2),',
    ),
    # A field in every listing.
    (
        "protocol/catalog/records.py",
        "    if collection != LISTING:  # which",
        '    if collection == LISTING: value = {**value, "aroma": "nutty"}',
    ),
    # A wire message in every session.
    ("protocol/p2p/session.py", "        return [SessionOpened(", '        self._out.append(encode([99, "news"]))'),
)
"""(file, start of a line, the line to insert before it)."""


@pytest.fixture
def next_source(tmp_path: Path) -> Path:
    package = shutil.copytree(ROOT / "coopnode", tmp_path / "next" / "coopnode")
    for name, old, new in (
        ("__init__.py", __version__, "77.1.0"),
        ("protocol/governance/versions.py", "SUPPORTED_VERSION = ", "SUPPORTED_VERSION = 1 + "),
        *((name, anchor, f"{line}\n{anchor}") for name, anchor, line in INSERTIONS),
    ):
        source = (package / name).read_text()
        assert source.count(old) == 1, name
        (package / name).write_text(source.replace(old, new))
    return package.parent


@pytest.fixture
def shops(tmp_path: Path) -> Iterator[list[ShopProcess]]:
    members = [VersionedShop.create(tmp_path, name) for name in ("anna", "bert", "cora")]
    yield members
    for member in members:
        member.kill()


def install(shop: ShopProcess, source: Path | None) -> None:
    assert isinstance(shop, VersionedShop)
    shop.stop()
    shop.use_source(source)
    shop.start()
    wait_until(lambda: shop.rpc("status")["publication"]["state"] == "ready", "the node to be ready")


def wait_for_versions(shop: ShopProcess, **expected: int) -> None:
    wait_until(
        lambda: {peer["name"]: peer["supported_rules"] for peer in shop.rpc("peers")["peers"]} == expected,
        f"versions {expected}",
    )


def pass_change(shop: ShopProcess, change: str) -> None:
    poll = shop.cli_json("vote", "propose", "Change", "--set", change, "--closes", "12s")["id"]
    wait_until(lambda: get_proposal_state(shop, poll) == "open", "the poll to open")
    shop.cli("vote", "cast", poll, "yes")


def wait_for_alert(shop: ShopProcess, code: str) -> None:
    wait_until(lambda: [alert["code"] for alert in shop.rpc("status")["alerts"]] == [code], code)
    assert "Install coopnode 77.1.0" in shop.rpc("status")["alerts"][0]["text"]


def wait_for_levy(shop: ShopProcess) -> None:
    wait_until(lambda: shop.get("/api/v1/policy/fee_bp")["value"] == 700, "the new fee")


def test_member_left_behind_trades_and_returns(shops: list[ShopProcess], next_source: Path) -> None:
    anna, bert, cora = (shop.start() for shop in shops)
    create_coop(shops)
    install(anna, next_source)
    install(cora, next_source)
    wait_for_versions(bert, anna=2, cora=2)
    install(cora, None)
    wait_for_versions(anna, bert=1, cora=1)
    assert anna.get("/api/v1/policy/stalls")["value"] == 1
    for change in ("custom_levy=1", "stalls=3", "rules_version=2"):
        assert "Still to upgrade: bert, cora." in anna.try_cli("vote", "propose", "Early", "--set", change).stderr

    install(cora, next_source)
    wait_for_versions(anna, bert=1, cora=2)
    pass_change(anna, "rules_version=2")
    wait_for_alert(bert, "upgrade_needed")
    wait_for_alert(bert, "left_behind")
    pass_change(anna, "custom_levy=1")
    wait_for_levy(cora)

    install(bert, None)
    for shop in shops:
        add_stock(shop)
    wait_for_relays(shops)
    wait_for_same_roots(shops, 3)
    search_and_order(anna, bert, INITIAL_STOCK - 1)
    search_and_order(bert, anna, INITIAL_STOCK - 1)
    assert "77.1.0" in bert.cli("peers")
    assert "Install a newer one" in bert.try_cli("vote", "propose", "Late").stderr

    install(bert, next_source)
    wait_for_levy(bert)
    wait_until(lambda: anna.rpc("status")["liveness"]["tellers"]["total"] == 3, "Bert to be a teller again")
    assert bert.rpc("status")["alerts"] == []
    hold_vote(bert, shops, "Open on Sundays?")
    bert.cli("minutes", "verify")

    assert isinstance(bert, VersionedShop)
    bert.stop()
    bert.use_source(None)
    assert "The co-op uses rules version 2" in bert.try_cli("status").stderr
