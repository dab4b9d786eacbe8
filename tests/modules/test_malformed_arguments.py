"""Check that sales operations either succeed or give a clear error for any malformed arguments."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

import pytest

from coopnode.common.errors import NodeError
from coopnode.modules.bills import operations as bill_operations
from coopnode.modules.books import operations as book_operations
from coopnode.modules.group_buys import operations as group_buy_operations
from coopnode.modules.joint_payments import operations as joint_payment_operations
from coopnode.modules.marketing import promotions
from coopnode.modules.marketing.campaigns.rpc_schemas import AddCampaign
from coopnode.modules.partners import operations as partner_operations
from coopnode.modules.pickup_routes import operations as pickup_route_operations
from coopnode.modules.trade_accounts import operations as customer_operations
from coopnode.modules.trade_accounts.price_lists import operations as price_list_operations
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.protocol.orders import events
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.shop.discounts import operations as discount_operations
from coopnode.shop.invoices import operations as invoice_operations
from coopnode.shop.legal import operations as legal_operations
from coopnode.shop.orders import exports
from coopnode.shop.orders.amendments import operations as amendment_operations
from coopnode.shop.payments import operations as payment_operations
from coopnode.shop.shipping import operations as shipping_operations
from coopnode.shop.taxes import operations as tax_operations
from tests.modules.trade_accounts.trade_environment import set_terms
from tests.support import order_environment
from tests.support.operations import load_operations
from tests.support.order_environment import ADDRESS, CUSTOMER, OrderEnvironment
from tests.support.rpc import rpc

OPERATIONS = load_operations()
MALFORMED_VALUES: tuple[Any, ...] = (
    *(None, True, -1, 0, 1.5, float("nan"), 2**53 + 1, 2**300, b"\xff"),
    *("", "x" * 70_000, "\ud800", "a\0b", "a\nb"),
    *([], {}, [[]], [None], {"a": 1}, {1: 2}, [[0]], [[0, 1, 2]], [[0, True]], [["0", 1]], [["flour", -1]]),
)
PACKAGES = tuple(
    module.__name__.rpartition(".")[0]
    for module in (
        exports,
        partner_operations,
        promotions,
        bill_operations,
        joint_payment_operations,
        book_operations,
        shipping_operations,
        amendment_operations,
        customer_operations,
        discount_operations,
        price_list_operations,
        invoice_operations,
        legal_operations,
        group_buy_operations,
        pickup_route_operations,
        payment_operations,
        tax_operations,
    )
)
LOCATION_FIELDS = {
    "place": {"lat_e7": 1, "lon_e7": 1},
    "postcode": "1",
    "stops": [],
    "referrer": {},
    "group_buy": "p",
    "items": [],
}
INVOICE_SETTING_NAMES = (
    "vat_id",
    "iban",
    "bic",
    "peppol",
    "exemption_code",
    "account_holder",
    "prefix",
    "payment_days",
    "country",
    "tax_free_eu_sales",
    "tax_free_exports",
)
VALID_ARGUMENTS: dict[str, dict[str, Any]] = {
    "joint_payment.license": {"member": "bert", "limit": "100", "currency": "EUR", "pay_later": True},
    **{f"joint_payment.{name}": {"member": "bert"} for name in ("revoke", "accept", "stop")},
    **{f"joint_payment.{name}": {"reference": "RF18"} for name in ("show", "record", "refund", "apply_refund")},
    "joint_payment.list": {"query": "bert", "page": 1},
    "joint_payment.received": {"member": "bert", "amount": "1", "currency": "EUR", "date": "", "repayment": False},
    "shipping.list": {},
    "campaign.add": {"title": "a", "last_day": "2099-01-01"}
    | dict.fromkeys(("first_day", "text", "image", "code_prefix"), ""),
    "campaign.join": {"campaign": "Harvest", "skus": ["none"], "percent": "5"},
    "campaign.leave": {"campaign": "Harvest"},
    "campaign.list": {},
    "campaign.propose": {"campaign": "Harvest", "budget": "5", "to": "a"},
    "campaign.show": {"campaign": "Harvest"},
    "advertisement.add": {"contribution": "a", "title": "a", "url": "https://a", "image": "", "last_day": "2099-01-01"},
    "advertisement.list": {},
    "advertisement.remove": {"advertisement": "a"},
    "advertisement.stop": {"advertisement": "a"},
    "partner.list": {},
    "partner.add": {"coop": "ab" * 32, "urls": ["https://south.example"], "closes": "14d"},
    "partner.remove": {"partner": "abab", "closes": "14d"},
    "partner.disable": {"partner": "abab"},
    "partner.enable": {"partner": "abab"},
    "bill.list": {"period": "2027-01"},
    "bill.issue": {"reference": "202701-00000000-EUR", "tax": "19", "void": False},
    "bill.set_coop": {"name": "a"},
    "bill.export": {"document": "a", "format": "pdf"},
    "books.show": {"period": "2027"},
    "books.accounts": {"coop": True},
    "books.map": {"account": "revenue", "name": "Sales", "number": "200"},
    "books.close": {"period": "2020"},
    "books.complete": {"order": "2027-00001", "period": "2027"},
    "books.export": {"period": "2027", "format": "datev", "consultant": 1001, "client": 1, "accounts": ["a=1"]},
    "legal.list": {},
    "legal.set": {"kind": "terms", "language": "de", "text": "Text"},
    "legal.template": {"kind": "terms", "language": "de"},
    "customer.list": {"status": "approved", "query": "b"},
    "customer.move": {"customer": "bert", "site": "bert", "is_confirmed": True},
    "customer.show": {"customer": "bert"},
    "customer.save": {"details": {"name": "Cafe", "phone": "0761 123", "vat_id": ""}, "customer": ""},
    "customer.set": {
        "customer": "bert",
        "status": "approved",
        "credit_limit": "100",
        "currency": "EUR",
        "payment_days": 14,
        "monthly_invoice": True,
        "exemption_reason": "Embassy",
        "price_list": "Cafes",
        "note": "Welcome",
    },
    "customer.credit": {"customer": "bert", "amount": "5", "reference": "Transfer", "expected_count": 0},
    "customer.exempt": {"customer": "bert", "place": "FR", "certificate": "1", "last_day": "2099-01-01", "tax": ""},
    "customer.remove_exemption": {"customer": "bert", "place": "FR"},
    "customer.invoice": {"customer": "bert"},
    "supplier.list": {},
    "supplier.apply": {"sellers": ["bert"], "text": "Weekly flour"},
    "tax.confirm": {"rates": [{"destination": "US-NY", "percent": "4"}], "replace": True},
    "tax.import": {"text": "country,rate\nIT,22", "first_day": "2020-01-01", "replace": True},
    "tax.list": {},
    "tax.set": {"destination": "FR", "percent": "20", "postcode": "75", "tax_class": "7"},
    "tax.remove": {"destination": "FR", "postcode": "75", "tax_class": "7"},
    "shipping.remove": {"name": "parcel"},
    "shipping.set": {"name": "parcel", "fee_minor": 1, "currency": "EUR", "countries": ["CH"], "days": [1, 2]},
    "discount.list": {},
    "discount.remove": {"name": "a"},
    "discount.set": {"name": "a", "skus": ["a"], "applies_to_tiers": False, "percent": "5", "until": ""},
    "price_list.add": {"name": "a", "cells": {"sku": "a", "price": "1", "valid_until": "2030-01-01"}},
    "price_list.check": {"name": "a"},
    "price_list.export": {"name": "a", "seller": ""},
    "price_list.import": {"name": "a", "currency": "EUR", "lines": [["flour", 1, 5, 0, 0, 0, "b"]], "customers": []},
    "price_list.list": {},
    "price_list.remove": {"name": "a", "line": 1},
    "price_list.set": {"name": "a", "customers": ["bert"]},
    "price_list.upload": {"name": "a", "content": "sku,price\nflour,5", "customers": ["bert"]},
    "price_list.show": {"name": "a", "offset": 0, "code": ""},
    "discount_code.set": {"code": "a", "percent": "5", "minimum": "1", "first_day": "", "last_day": "", "max_uses": 1},
    "discount_code.list": {},
    "discount_code.remove": {"code": "a"},
    "shipping.pickup": {"is_off": True},
    "shipping.place": {"name": "Market", "address": "Town Square"},
    "order.preview": {"draft": {"items": [{"sku": "flour", "quantity": 1}]}},
    "order.create": {
        "items": [{"sku": "flour", "quantity": 1}],
        "customer": {"name": "a"},
        **dict.fromkeys(("shipping_method", "payment_method", "delivery_date", "discount_code", "idempotency_key"), ""),
    },
    "order.honor": {"order": "", "total": "5"},
    "order.close": {"order": "", "not_collected": True},
    "order.receive_empties": {"sku": "flour", "quantity": 1},
    "order.write_off": {"order": "", "date": "2027-01-01"},
    "order.correct": {"order": "", "customer": {"name": "a", "email": "", "shipping_address": {"city": "a"}}},
    "order.customers": {"q": "a", "limit": 5, "offset": 0},
    "outbox.list": {},
    "order.buy": {
        "member": "anna",
        "items": [["flour", 1]],
        "data": {"country": "DE"} | LOCATION_FIELDS,
        "customer": {"name": "x", "vat_id": "", "peppol": "", "email": "a@b.c"},
        "price_limit": {"max_total_minor": 1, "currency": "EUR", "shipping_method": ""},
    },
    "order.submit_action": {
        "order": "",
        "action": "comment",
        "data": {"text": "a"},
        "side": "seller",
        "expected_version": 3,
    },
    "order.amend": {"order": "", "changes": {"quantities": [["flour", 1]], "discount_minor": 1, "reason": "a"}},
    "order.preview_amendment": {
        "order": "",
        "changes": {"shipping_fee_minor": 1, "discount_bp": 1, "discount_sku": ""},
    },
    "order.erase": {"order": ""},
    "order.list": {"side": "seller", "needs_action": False, "status": "all", "query": "a", "limit": 5, "offset": 0},
    "order.document": {"order": "", "kind": "invoice", "number": "", "side": ""},
    "order.summary": {"since_ms": [2, 1]},
    "order.pick_list": {"date": "2027-03-05", "method": "van", "place": "a", "sku": "flour"},
    "order.days": {},
    "order.delivery_list": {"orders": []},
    "order.bulk": {"action": "move", "orders": [], "text": "a", "new_date": "2027-06-05"},
    "order.shortage": {"sku": "flour", "available": 1, "text": "a", "keep_selling": True},
    "shipping.holiday": {},
    "shipping.close": {"first_day": "2099-08-02", "last_day": "2099-08-15", "message": "a"},
    "shipping.reopen": {},
    "invoice.check": {"order": ""},
    "invoice.issue": {"order": "", "data": {}, "billing": {"address": {"city": "x"}, "vat_id": ""}, "taxes": []},
    "invoice.exempt": {"order": "", "certificate": "", "exempt_tax": "", "skus": [""]},
    "invoice.void": {"order": "", "invoice": "", "text": ""},
    "order.mark_read": {"order": "", "side": ""},
    "order.show": {"order": "", "side": ""},
    "order.export": {"side": "seller", "status": "all", "query": "", "limit": 5, "offset": 0},
    "invoice.settings.set": dict.fromkeys(INVOICE_SETTING_NAMES),
    "invoice.settings.show": {},
    "group_buy.cancel": {"group_buy": "a"},
    "group_buy.close": {"group_buy": "a"},
    "group_buy.create": {"member": "anna", "products": [{"sku": "flour", "pieces_per_unit": 1}], "days": 14},
    "group_buy.join": {"group_buy": "a", "pieces": {"flour": 1}},
    "group_buy.leave": {"group_buy": "a"},
    "group_buy.export": {"group_buy": "a", "document": "order", "format": "csv"},
    "group_buy.import": {"supplier": "Far", "listings": {"flour": "gA=="}, "email": "", "tax": "7"},
    "group_buy.list": {},
    "group_buy.receive": {"group_buy": "a", "pieces": {"flour": 1}, "prices": {"flour": "1"}, "freight": "1"},
    "group_buy.remove": {"supplier": "Far"},
    "group_buy.send": {"group_buy": "a", "email": "a@example.org"},
    "group_buy.suppliers": {},
    "group_buy.show": {"group_buy": "a"},
    "saved_reply.set": {"name": "a", "text": "b"},
    "saved_reply.list": {},
    "saved_reply.remove": {"name": "a"},
    "payment.add": {
        "method": {"kind": "link", "name": "Pay", "url": "https://pay.example", "due_days": 1, "currency": "EUR"}
    },
    "payment.list": {},
    "payment.refund": {"order": "1", "amount_minor": 1, "expected_version": 1},
    "payment.remove": {"name": "Pay"},
    "delivery_days.list": {},
    "delivery_days.remove": {"method": "pick-up"},
    "delivery_days.set": {"method": "pick-up", "weekdays": [1], "time_zone": "UTC", "hours": "", "closed": []},
    "pickup_route.deliveries": {},
    "pickup_route.list": {},
    "pickup_route.remove": {"name": "van"},
    "pickup_route.set": {"name": "van", "fee_minor": 1, "currency": "EUR", "within_m": 5, "countries": ["CH"]},
}
"""Well-formed arguments for each operation. An empty "order" is filled in by the test."""


class RollbackError(Exception):
    """Raised to roll back a transaction."""


@pytest.fixture(scope="module")
def order_env(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OrderEnvironment]:
    environment = order_environment.create_environment(tmp_path_factory.mktemp("market"), auto_accept=False)
    for name in ("anna", "bert"):
        environment.net.run_operation(
            name, rpc(SetProfile), profile={"name": name, "address": "Quay 1", "place": LOCATION_FIELDS["place"]}
        )
    set_terms(environment)
    environment.net.run_operation("anna", rpc(AddCampaign), title="Harvest", last_day="2099-01-01")
    yield environment
    environment.net.close()


@pytest.fixture(scope="module")
def orders(order_env: OrderEnvironment) -> tuple[str, str]:
    """Return one order awaiting acceptance and one that is partly shipped and invoiced."""
    pending = order_env.buy()
    in_progress = order_env.buy(customer=CUSTOMER | {"billing_address": ADDRESS})
    order_env.send_event("anna", in_progress, "accept")
    order_env.send_event("anna", in_progress, "shipment", lines=[[0, 2]])
    order_env.send_event("anna", in_progress, "invoice", lines=[[0, 2]])
    return pending, in_progress


def try_operation(market: OrderEnvironment, name: str, operation: str, arguments: Mapping[str, Any]) -> str:
    """Return the error message, or "" on success. Exceptions other than `NodeError` fail the test."""
    context = market.net[name].context

    def run(tx: Any) -> None:
        rpc(OPERATIONS[operation].request_type)(tx, context, **arguments)
        raise RollbackError

    try:
        context.database.write(run)
    except RollbackError:
        pass
    except NodeError as error:
        return str(error)
    return ""


def mutate_arguments(arguments: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield copies of the arguments with one value malformed, missing or added."""
    yield {**arguments, "strange": 1}
    for name, value in arguments.items():
        yield {other: item for other, item in arguments.items() if other != name}
        yield from ({**arguments, name: malformed} for malformed in MALFORMED_VALUES)
        if isinstance(value, dict):
            yield from ({**arguments, name: mutation} for mutation in mutate_arguments(value))


def test_every_operation_is_covered() -> None:
    assert {
        name
        for name, operation in OPERATIONS.items()
        if operation.handler and operation.handler.__module__.startswith(PACKAGES)
    } == VALID_ARGUMENTS.keys()


@pytest.mark.parametrize("operation", sorted(VALID_ARGUMENTS))
def test_malformed_arguments_give_a_clear_error(
    order_env: OrderEnvironment, orders: tuple[str, str], operation: str
) -> None:
    name = "bert" if operation in ("order.buy", "group_buy.create") else "anna"
    valid = VALID_ARGUMENTS[operation] | ({"order": orders[1]} if "order" in VALID_ARGUMENTS[operation] else {})
    messages = [try_operation(order_env, name, operation, item) for item in mutate_arguments(valid)]
    assert any("Invalid request" in item for item in messages)
    assert [item for item in messages if item and (len(item) > 700 or item[-1] not in ".!?")] == []


@pytest.mark.parametrize("action", sorted(OrderEventKind))
def test_malformed_event_fields_give_a_clear_error(
    order_env: OrderEnvironment, orders: tuple[str, str], action: str
) -> None:
    required, optional = events.EVENT_SCHEMAS[OrderEventKind(action)]
    samples = {
        "amount_minor": 5,
        "text": "a",
        "reason": "a",
        "lines": [[0, 1]],
        "number": "x",
        "invoice": "x",
        "shipment": 1,
    }
    valid = {name: samples[name] for name in required if name in samples} | dict.fromkeys({*optional, "lines"})
    for order in orders:
        for side, name in (("seller", "anna"), ("buyer", "bert")):
            arguments = {"order": order, "side": side, "action": action}
            messages = [
                try_operation(order_env, name, "order.submit_action", arguments | {"data": item})
                for item in mutate_arguments(valid)
            ]
            assert all(item[-1:] in ".!?" for item in messages)
            assert any(messages)
