"""A company's proof in a quote request, checked against the signing input as the specification spells it out."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from nacl.signing import SigningKey

from coopnode.protocol.messaging.messages import make_party_id
from coopnode.protocol.orders import customers
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from tests.protocol.order_harness import BUYER, SELLER, OrderHarness

pytestmark = pytest.mark.quick


SEED = b"k" * 32
COOP_ID = b"c" * 32
HOME_ID = BUYER[:20]
SELLER_ID = SELLER[:20]
OTHER_ID = b"o" * 20
KEY = bytes(SigningKey(SEED).verify_key)


def request_as_guest(**fields: Any) -> OrderState:
    harness = OrderHarness()
    assert harness.send(OrderSide.BUYER, "request_quote", items=[["flour", 1]], **fields) is None
    return replace(harness.order, buyer=make_party_id(HOME_ID, 1))


THREAD_ID = request_as_guest().history[0].message.thread_id
PROOF = customers.sign_company_proof(SEED, COOP_ID, SELLER_ID, HOME_ID, THREAD_ID)


def test_proof_identifies_the_company() -> None:
    signed = b"coopnode/company-order/v1\0" + COOP_ID + SELLER_ID + HOME_ID + THREAD_ID
    assert {"key": KEY, "signature": SigningKey(SEED).sign(signed).signature} == PROOF
    assert customers.get_customer_id(request_as_guest(company=PROOF), COOP_ID) == KEY
    assert customers.get_customer_id(request_as_guest(), COOP_ID) is None
    assert customers.get_customer_id(replace(request_as_guest(company=PROOF), buyer=BUYER), COOP_ID) == HOME_ID


def test_proof_is_worthless_in_any_other_order() -> None:
    order = request_as_guest(company=PROOF)
    other_thread = customers.sign_company_proof(SEED, COOP_ID, SELLER_ID, HOME_ID, b"t" * 16)
    assert customers.get_customer_id(order, b"d" * 32) is None
    assert customers.get_customer_id(replace(order, buyer=make_party_id(OTHER_ID, 1)), COOP_ID) is None
    assert customers.get_customer_id(replace(order, seller=make_party_id(OTHER_ID)), COOP_ID) is None
    assert customers.get_customer_id(request_as_guest(company=other_thread), COOP_ID) is None
    assert customers.get_customer_id(request_as_guest(company=PROOF | {"key": bytes(32)}), COOP_ID) is None
