"""Tests for offer proofs, which show a buyer a listing and cannot be forged."""

from __future__ import annotations

import pytest

from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import offer_proof
from tests.protocol.builders import raises_rejection
from tests.protocol.offer_cases import SKU, OfferCase, SellerHarness, inactive_seller_cases, offer_cases

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("case", offer_cases(), ids=lambda case: case.name)
def test_each_case_gets_expected_verdict(case: OfferCase) -> None:
    if case.expect is None:
        offer_proof.verify_offer_proof(case.data, case.coop_id)
    else:
        with raises_rejection(case.expect):
            offer_proof.verify_offer_proof(case.data, case.coop_id)


def test_rejection_names_the_sellers_status() -> None:
    details = set()
    for case in inactive_seller_cases():
        with pytest.raises(ProtocolError) as caught:
            offer_proof.verify_offer_proof(case.data, case.coop_id)
        details.add(caught.value.detail)
    assert {"suspended", "expelled"} <= details
    assert "active" not in details


def test_offer_proof_yields_seller_listing_and_stock() -> None:
    scenario = SellerHarness()
    verified = offer_proof.verify_offer_proof(scenario.make_offer(), scenario.coop_id)
    listing, stock, profile = scenario.catalog.collections.values()
    assert (verified.sku, verified.listing, verified.stock) == (SKU, listing[SKU.encode()], stock[SKU.encode() + b"\0"])
    assert (verified.profile, verified.head) == (profile[b"self"], scenario.sign_head())
    assert (verified.seller.member_id, verified.state.slot) == (scenario.seller.member_id, scenario.chain.state.slot)


def test_offer_proof_without_coop_id_uses_its_own() -> None:
    scenario = SellerHarness()
    assert offer_proof.verify_offer_proof(scenario.make_offer(), None).state.coop_id == scenario.coop_id
