"""Tests for shipping methods and pickup routes, and for opening hours (`coopnode profile`)."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.node.catalog.shipping_terms import ShippingTerms
from tests.support.cli_runner import NodeCli


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path).init_node()


def test_british_delivery_area_is_given_by_area_district_or_sector(member: NodeCli) -> None:
    van = ("shipping", "set", "van", "--fee", "3", "--country", "GB")
    assert "would also match other places" in member.run_failing(*van, "--postcode", "LS1*")
    member.run_json(*van, "--postcode", "ls1", "--postcode", "LS2 7", "--postcode", "B", "--postcode", "LS6 1AN")
    [method] = member.run_json("shipping", "list")["shipping_methods"]
    terms = ShippingTerms(b"van", "van", 300, "GBP", postcodes=tuple(method["postcodes"]))
    served = ["LS1 4AP", "ls27ew", "B33 8TH", "LS6 1AN"]
    others = ["LS17 8AA", "LS14 1AP", "LS2 9JT", "LS27 7EW", "BD1 1HY", "LS6 1AP"]
    assert [code for code in served + others if terms.can_ship_to(None, "GB", "GB", code)] == served


def test_shipping_methods_are_added_updated_and_removed(member: NodeCli) -> None:
    assert "needs your shop's location" in member.run_failing("shipping", "set", "bike", "--fee", "1", "--within", "8")
    member.run_json("profile", "set", "--location", "48,7.85")
    assert "No shipping methods yet" in member.invoke("shipping", "list").stdout
    terms = (
        "--fee",
        "5,90",
        "--free-from",
        "60",
        "--minimum",
        "15",
        "--within",
        "8.5",
        "--country",
        "de",
        "--days",
        "1-3",
    )
    assert member.invoke("shipping", "set", "Cargo  bike", *terms).exit_code == 0
    assert member.invoke("shipping", "set", "parcel", "--fee", "0", "--currency", "CHF", "--days", "2").exit_code == 0
    (bike, parcel) = member.run_json("shipping", "list")["shipping_methods"]
    assert bike == {
        "name": "Cargo bike",
        "fee_minor": 590,
        "free_from_minor": 6_000,
        "minimum_minor": 1_500,
        "currency": "EUR",
        "within_m": 8_500,
        "countries": ["DE"],
        "days": [1, 3],
        "weight_rates": [],
        "postcodes": [],
        "max_weight_g": None,
        "tax_included": True,
    }
    assert (parcel["fee_minor"], parcel["currency"], parcel["days"]) == (0, "CHF", [2, 2])
    table = member.invoke("shipping", "list").stdout
    for text in ("5.90 EUR", "60.00 EUR", "15.00 EUR", "0.00 CHF", "within 8.5 km DE"):
        assert text in table
    assert member.invoke("shipping", "set", "--replace", "cargo bike", "--fee", "4").exit_code == 0
    assert [method["fee_minor"] for method in member.run_json("shipping", "list")["shipping_methods"]] == [400, 0]
    assert member.invoke("shipping", "remove", "Parcel").exit_code == 0
    assert "Shipping method 'Parcel' does not exist" in member.run_failing("shipping", "remove", "Parcel")


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (("--fee", "dear"), "dear"),
        (("--fee", "3", "--days", "soon"), "use 2 or 1-3"),
    ],
)
def test_invalid_shipping_terms_are_rejected(member: NodeCli, options: tuple[str, ...], message: str) -> None:
    assert message in member.run_failing("shipping", "set", "parcel", *options)


def test_pickup_routes_are_added_and_removed(member: NodeCli) -> None:
    assert "No pickup routes yet" in member.invoke("pickup-route", "list").stdout
    terms = ("--fee", "2", "--per-km", "0.50", "--within", "8", "--max-kg", "80", "--tax", "19")
    assert "Set the location in your profile first" in member.run_failing("pickup-route", "set", "van", *terms)
    assert member.invoke("profile", "set", "--location", "47.05,8.3").exit_code == 0
    assert member.invoke("pickup-route", "set", "van", *terms).exit_code == 0
    table = member.invoke("pickup-route", "list").stdout
    for text in ("2.00 EUR", "0.50 EUR", "within 8 km", "80 kg"):
        assert text in table
    assert member.invoke("pickup-route", "remove", "Van").exit_code == 0
    assert "no pickup route named 'van'" in member.run_failing("pickup-route", "remove", "van")


def test_opening_hours_are_validated(member: NodeCli) -> None:
    assert member.invoke("profile", "set", "--opening-hours", "Mon-Fri 8-18").exit_code == 0
    assert "in this form: Mo-Fr" in member.run_failing("profile", "set", "--opening-hours", "whenever")


def test_unknown_country_is_rejected(member: NodeCli) -> None:
    assert "is not a country" in member.run_misused("shipping", "set", "parcel", "--fee", "3", "--country", "Atlantis")


def test_delivery_days_are_set_listed_and_removed(member: NodeCli) -> None:
    options = ("--cutoff", "18:00", "--capacity", "30", "--closed", "2027-12-24")
    assert "Choose a time zone" in member.run_failing("delivery-days", "set", "pick-up", "sat", *options)
    assert (
        member.invoke(
            "delivery-days", "set", "pick-up", "sat", "Tue", *options, "--time-zone", "Europe/Berlin"
        ).exit_code
        == 0
    )
    listing = member.invoke("delivery-days", "list").stdout
    assert "pick-up: tue sat\nCut-off: 18:00 Europe/Berlin, days before: 1\nClosed: 2027-12-24" in listing
    assert member.invoke("delivery-days", "remove", "pick-up").exit_code == 0
    assert "No fixed days" in member.invoke("delivery-days", "list").stdout


@pytest.mark.parametrize(
    ("command", "setting"),
    [
        ("shipping set bike --fee 2", "--free-from 30"),
        ("discount set Neighbors --percent 5", "--until 2999-01-01"),
        ("payment add invoice", "--days 30"),
        ("delivery-days set pick-up sat --time-zone UTC", "--capacity 5"),
    ],
)
def test_no_command_drops_a_setting_unasked(member: NodeCli, command: str, setting: str) -> None:
    for _ in range(2):
        member.run_json(*command.split(), *setting.split())
    assert "would lose" in member.run_failing(*command.split())
    member.run_json(*command.split(), "--replace")
    member.run_json(*command.split())


def test_profile_keeps_what_is_not_given(member: NodeCli) -> None:
    member.run_json(
        "profile", "set", "--phone", "123", "--opening-hours", "Mo-Fr 8-12, 13-18; Sa 8-12", "--location", "48,8"
    )
    before = member.run_json("profile", "show")
    member.run_json("profile", "set", "--country", "DE")
    assert member.run_json("profile", "show") == before | {"country": "DE"}
