"""Tests for storefronts that list other members' products: licenses, prices and commissions."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.modules.storefronts import hooks, sections
from coopnode.modules.storefronts.rpc_schemas import (
    DisputeCommission,
    GetStorefront,
    GrantLicense,
    ListCommissions,
    ListLicenses,
    ListStorefronts,
    MarkCommissionsPaid,
    RejectLicenseRequest,
    RemoveSection,
    RemoveSectionItem,
    RemoveStorefront,
    RequestLicense,
    RevokeLicense,
    SetSection,
    SetStorefront,
)
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.hooks import list_obligations
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging import messages
from coopnode.protocol.orders import commissions
from coopnode.protocol.orders.commissions import COMMISSION
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from coopnode.shop.orders.rpc_schemas import GetOrder, SubmitOrderAction
from coopnode.shop.orders.seller_automation import QUOTE_TTL_MS
from tests.modules.storefronts import storefront_environment
from tests.modules.storefronts.storefront_environment import SECTION_NAME, STOREFRONT_KEY, StorefrontEnvironment
from tests.node.p2p.messaging.builders import make_envelope, make_message
from tests.support.notifications import get_due_notifications
from tests.support.order_environment import FLOUR
from tests.support.rpc import rpc

pytestmark = pytest.mark.batch

MINUTE_MS = 60_000


@pytest.fixture
def storefront_env(tmp_path: Path) -> Iterator[StorefrontEnvironment]:
    environment = storefront_environment.create_environment(tmp_path)
    yield environment
    environment.net.close()


def get_commissions(
    environment: StorefrontEnvironment, name: str = "bert", direction: str = "earned"
) -> list[tuple[str, int, int]]:
    """Return (member, pending, due) for each commission that a member earns or owes."""
    rows = environment.net.run_operation(name, rpc(ListCommissions))[direction]
    return [(row["member_name"], row["pending"]["minor"], row["due"]["minor"]) for row in rows]


# Licenses


def test_unlicensed_product_cannot_be_added(storefront_env: StorefrontEnvironment) -> None:
    with pytest.raises(InvalidInputError, match="has not licensed this product to you") as error:
        storefront_env.add_item("flour")
    assert error.value.code == "unlicensed"
    storefront_env.grant_license()
    storefront_env.add_item("flour")
    assert storefront_env.get_visible_skus() == storefront_env.get_visible_skus("cleo") == {SECTION_NAME: ["flour"]}


def test_other_nodes_hide_an_unlicensed_product(
    storefront_env: StorefrontEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as without_the_check:
        without_the_check.setattr(SellerTerms, "get_commission_bp", lambda *_: 0)
        storefront_env.add_item("flour")
        assert storefront_env.get_visible_skus("cleo") == {SECTION_NAME: ["flour"]}, (
            "without the check, the product is shown"
        )
    assert storefront_env.get_visible_skus("cleo") == {SECTION_NAME: []}


def test_license_expires_and_past_end_date_is_rejected(storefront_env: StorefrontEnvironment) -> None:
    until_ms = storefront_env.net.clock.now_us // 1_000 + 60_000
    storefront_env.grant_license(until_ms=until_ms)
    storefront_env.add_item("flour")
    storefront_env.net.clock.tick(2)
    assert storefront_env.get_visible_skus("cleo") == {SECTION_NAME: []}
    with pytest.raises(InvalidInputError, match="is in the past"):
        storefront_env.grant_license(until_ms=until_ms)


def test_open_ended_license_is_granted_while_the_clock_advances(
    storefront_env: StorefrontEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    env = storefront_env.net["anna"].context.env
    clock = storefront_env.net.clock

    def advancing_clock() -> int:
        clock.now_us += 1_000
        return clock.now_us // 1_000

    monkeypatch.setattr(storefront_env.net["anna"].context, "env", replace(env, now_ms=advancing_clock))
    storefront_env.grant_license()
    assert [item["until_ms"] for item in storefront_env.net.run_operation("anna", rpc(ListLicenses))["licenses"]] == [
        None
    ]


def test_unnamed_license_does_not_replace_another_members_license(
    storefront_env: StorefrontEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(CatalogReader, "get_member_name", lambda *_: "Corner")
    for name in ("bert", "cleo", "cleo"):
        storefront_env.grant_license(members=[storefront_env.get_member_id(name)])
    assert [item["name"] for item in storefront_env.net.run_operation("anna", rpc(ListLicenses))["licenses"]] == [
        "Corner",
        "Corner 2",
    ]
    with pytest.raises(InvalidInputError, match="letters or digits"):
        storefront_env.post.execute("anna", rpc(GrantLicense), name="!?")


@pytest.mark.parametrize(
    "scope",
    [
        {"category": "Tools"},
        {"tag": "organic"},
        {"skus": ["salt"]},
        {"countries": ["FR"]},
        {"members": ["cleo"]},
    ],
)
def test_products_outside_the_license_scope_are_rejected(storefront_env: StorefrontEnvironment, scope: Any) -> None:
    storefront_env.grant_license(**scope)
    with pytest.raises(InvalidInputError, match="has not licensed"):
        storefront_env.add_item("flour")
    order = storefront_env.place_order("cleo")
    assert storefront_env.net.run_operation("anna", rpc(GetOrder), order=order)["commission"] is None
    assert get_commissions(storefront_env) == []


def test_revoking_a_license_hides_products_on_every_node(storefront_env: StorefrontEnvironment) -> None:
    storefront_env.grant_license(name="For all")
    storefront_env.add_item("flour")
    storefront_env.revoke_license("For all")
    assert storefront_env.get_visible_skus() == storefront_env.get_visible_skus("cleo") == {SECTION_NAME: []}
    (section,) = storefront_env.net.run_operation("bert", rpc(GetStorefront), storefront=STOREFRONT_KEY)["sections"]
    assert [(item["title"], item["reason"]) for item in section["hidden_items"]] == [("Flour 1 kg", "unlicensed")]


def test_licenses_are_not_transitive(storefront_env: StorefrontEnvironment) -> None:
    """Anna licenses only cleo. Cleo's license to everyone covers her own products, not anna's flour."""
    storefront_env.grant_license("anna", members=["cleo"])
    storefront_env.grant_license("cleo")
    storefront_env.grant_license("bert", members=["anna"])
    with pytest.raises(InvalidInputError, match="has not licensed"):
        storefront_env.add_item("flour")
    with pytest.raises(NotFoundError, match="has no product with SKU 'flour'"):
        storefront_env.add_item("flour", "cleo")


def test_own_products_need_no_license_and_earn_no_commission(storefront_env: StorefrontEnvironment) -> None:
    storefront_env.net.run_operation(
        "bert", rpc(AddListing), sku="rolls", listing=FLOUR | {"title": "Rolls"}, quantity_milli=9_000
    )
    storefront_env.add_item("rolls", "bert")
    assert storefront_env.get_visible_skus("cleo") == {SECTION_NAME: ["rolls"]}
    storefront_env.place_order("cleo", ("rolls", 1), seller="bert")
    assert get_commissions(storefront_env) == []


def test_license_is_requested_and_granted(storefront_env: StorefrontEnvironment) -> None:
    storefront_env.post.execute("bert", rpc(RequestLicense), member="anna", text="For my bakers")
    (request,) = storefront_env.net.run_operation("anna", rpc(ListLicenses))["incoming_requests"]
    assert (request["member_name"], request["storefront"], request["text"]) == ("bert", STOREFRONT_KEY, "For my bakers")
    storefront_env.grant_license(members=["bert"])
    assert storefront_env.net.run_operation("anna", rpc(ListLicenses))["incoming_requests"] == []
    (own_request,) = storefront_env.net.run_operation("bert", rpc(ListLicenses))["outgoing_requests"]
    assert [item["commission_bp"] for item in own_request["licenses"]] == [1_000]
    storefront_env.add_item("flour")


def test_declined_request_shows_its_reason_and_can_be_repeated(storefront_env: StorefrontEnvironment) -> None:
    storefront_env.post.execute("bert", rpc(RequestLicense), member="anna")
    with pytest.raises(InvalidInputError, match="Enter a reason"):
        storefront_env.post.execute("anna", rpc(RejectLicenseRequest), member="bert", reason=" ")
    storefront_env.post.execute("anna", rpc(RejectLicenseRequest), member="bert", reason="We are short of flour")
    (request,) = storefront_env.net.run_operation("bert", rpc(ListLicenses))["outgoing_requests"]
    assert (request["status"], request["rejection_reason"]) == ("rejected", "We are short of flour")
    with pytest.raises(NotFoundError):
        storefront_env.post.execute("anna", rpc(RejectLicenseRequest), member="bert", reason="Again")
    storefront_env.net.clock.tick()
    storefront_env.post.execute("bert", rpc(RequestLicense), member="anna", text="Now?")
    assert [
        item["text"] for item in storefront_env.net.run_operation("anna", rpc(ListLicenses))["incoming_requests"]
    ] == ["Now?"]


# Orders


def test_commission_is_quoted_and_reported_to_the_storefront(storefront_env: StorefrontEnvironment) -> None:
    storefront_env.grant_license()
    order = storefront_env.place_order("cleo")
    # 4 x 2.50 including 7 % tax is 9.35 net. Shipping earns no commission.
    assert get_commissions(storefront_env) == [("anna", 94, 0)]
    assert get_commissions(storefront_env, "anna", "owed") == [("bert", 94, 0)]
    assert get_commissions(storefront_env, "cleo") == get_commissions(storefront_env, "cleo", "owed") == []
    storefront_env.fulfill_order(order)
    assert get_commissions(storefront_env) == [("anna", 0, 94)]
    details = storefront_env.net.run_operation("anna", rpc(GetOrder), order=order)
    assert (details["total"]["minor"], details["commission"]["amount"]["minor"]) == (1_500, 94)


def test_returned_items_earn_no_commission(storefront_env: StorefrontEnvironment) -> None:
    storefront_env.grant_license()
    order = storefront_env.place_order("cleo")
    storefront_env.fulfill_order(order)
    storefront_env.post.execute(
        "cleo", rpc(SubmitOrderAction), order=order, action="request_return", data={"lines": [[0, 2]]}
    )
    storefront_env.post.execute(
        "anna", rpc(SubmitOrderAction), order=order, action="receive_return", data={"lines": [[0, 2]]}
    )
    assert get_commissions(storefront_env) == [("anna", 0, 47)]


def test_operators_own_purchase_earns_no_commission(storefront_env: StorefrontEnvironment) -> None:
    storefront_env.grant_license()
    storefront_env.place_order("bert")
    assert get_commissions(storefront_env) == []


def test_license_revoked_after_the_quote_still_applies(storefront_env: StorefrontEnvironment) -> None:
    storefront_env.grant_license(name="For all")
    order = storefront_env.place_order("cleo", price_limit=None)
    storefront_env.revoke_license("For all")
    storefront_env.post.execute("cleo", rpc(SubmitOrderAction), order=order, action="place_order", data={})
    assert get_commissions(storefront_env) == [("anna", 94, 0)]


def test_revoked_license_does_not_apply_after_the_quote_expires(storefront_env: StorefrontEnvironment) -> None:
    storefront_env.grant_license(name="For all")
    order = storefront_env.place_order("cleo", price_limit=None)
    storefront_env.revoke_license("For all")
    storefront_env.net.clock.tick(QUOTE_TTL_MS / MINUTE_MS + 1)
    for _ in range(2):  # The first attempt yields a new quote without the commission.
        storefront_env.post.execute("cleo", rpc(SubmitOrderAction), order=order, action="place_order", data={})
    assert storefront_env.net.run_operation("cleo", rpc(GetOrder), order=order)["status"] == "accepted"
    assert get_commissions(storefront_env) == []


def test_storefront_shows_sellers_current_price_and_stock(storefront_env: StorefrontEnvironment) -> None:
    storefront_env.grant_license()
    storefront_env.add_item("flour")
    storefront_env.net.run_operation(
        "anna", rpc(AddListing), sku="flour", listing=FLOUR | {"price_minor": 300}, quantity_milli=0
    )
    (section,) = storefront_env.net.run_operation("bert", rpc(GetStorefront), storefront=STOREFRONT_KEY)["sections"]
    (item,) = section["items"]
    assert (item["listing"]["price"]["minor"], item["listing"]["stock"][0]["available"]) == (300, False)
    order = storefront_env.place_order("cleo")
    assert storefront_env.net.run_operation("cleo", rpc(GetOrder), order=order)["status"] == "rejected"
    assert get_commissions(storefront_env) == []


def test_only_the_highest_matching_commission_applies(storefront_env: StorefrontEnvironment) -> None:
    storefront_env.grant_license(name="All", commission_bp=300)
    storefront_env.grant_license(name="Flour", commission_bp=2_000, category="Food")
    storefront_env.place_order("cleo", ("flour", 4), ("salt", 10))
    # 20 % of 9.35 net, plus 3 % of 8.40 net (10.00 including 19 % tax).
    assert get_commissions(storefront_env) == [("anna", 187 + 25, 0)]


def test_each_side_records_commission_payments_separately(storefront_env: StorefrontEnvironment) -> None:
    storefront_env.grant_license()
    with pytest.raises(NotFoundError, match="No commission is due"):
        storefront_env.post.execute("bert", rpc(MarkCommissionsPaid), member="anna")
    storefront_env.fulfill_order(storefront_env.place_order("cleo"))
    assert storefront_env.post.execute("bert", rpc(MarkCommissionsPaid), member="anna")["order_count"] == 1
    assert [
        row["outstanding"]["minor"] for row in storefront_env.net.run_operation("bert", rpc(ListCommissions))["earned"]
    ] == [0]
    assert [
        row["outstanding"]["minor"] for row in storefront_env.net.run_operation("anna", rpc(ListCommissions))["owed"]
    ] == [94]
    with pytest.raises(InvalidInputError, match="future"):
        storefront_env.post.execute("anna", rpc(MarkCommissionsPaid), member="bert", owed=True, date="2099-01-01")
    storefront_env.post.execute("anna", rpc(MarkCommissionsPaid), member="bert", owed=True, amount="1.00")
    assert storefront_env.net.run_operation("anna", rpc(ListCommissions))["owed"][0]["outstanding"]["minor"] == -6
    storefront_env.post.execute("anna", rpc(MarkCommissionsPaid), member="bert", owed=True)
    assert [
        row["outstanding"]["minor"] for row in storefront_env.net.run_operation("anna", rpc(ListCommissions))["owed"]
    ] == [0]


# Sections


def test_sections_keep_their_order_and_products(storefront_env: StorefrontEnvironment) -> None:
    storefront_env.grant_license()
    storefront_env.add_item("flour", note="Stone ground")
    storefront_env.add_item("salt", quantity=2)
    storefront_env.add_item("flour", note="Ground by stone")
    run_operation = storefront_env.net.run_operation

    def set_section(**fields: Any) -> None:
        run_operation("bert", rpc(SetSection), storefront=STOREFRONT_KEY, **fields)

    set_section(name="First of all", position=0)
    set_section(section=SECTION_NAME, name="Bread", text="Daily", position=2, is_bundle=True)
    assert storefront_env.get_visible_skus("cleo") == {"First of all": [], "Bread": ["flour", "salt"]}
    section = run_operation("bert", rpc(GetStorefront), storefront=STOREFRONT_KEY)["sections"][1]
    assert [(item["note"], item["quantity"]) for item in section["items"]] == [("Ground by stone", 1), ("", 2)]
    set_section(name="Bread", position=-1)
    assert section["is_bundle"]
    changed = run_operation("bert", rpc(GetStorefront), storefront=STOREFRONT_KEY)["sections"][1]
    assert (changed["text"], changed["is_bundle"], changed["position"]) == ("Daily", True, None), (
        "other fields are unchanged"
    )
    run_operation(
        "bert", rpc(RemoveSectionItem), storefront=STOREFRONT_KEY, section="bread", member="anna", sku="flour"
    )
    assert storefront_env.get_visible_skus()["Bread"] == ["salt"]
    run_operation("bert", rpc(RemoveSection), storefront=STOREFRONT_KEY, section="Bread")
    assert storefront_env.get_visible_skus() == {"First of all": []}
    run_operation("bert", rpc(RemoveStorefront), storefront=STOREFRONT_KEY)
    assert storefront_env.get_visible_skus("cleo") == {}, "removing a storefront removes its sections"


@pytest.mark.parametrize(
    ("operation", "fields", "message"),
    [
        (rpc(SetSection), {"storefront": "none", "name": "Bread"}, "Storefront not found"),
        (rpc(SetSection), {"storefront": STOREFRONT_KEY, "name": "!"}, "letters or digits"),
        (rpc(SetSection), {"storefront": STOREFRONT_KEY, "name": "Bread", "section": "Cake"}, "no such section"),
        (rpc(RemoveSection), {"storefront": STOREFRONT_KEY, "section": "Cake"}, "no such section"),
        (
            rpc(RemoveSectionItem),
            {"storefront": STOREFRONT_KEY, "section": SECTION_NAME, "member": "anna", "sku": "flour"},
            "is not in this section",
        ),
        (rpc(GrantLicense), {"members": ["bert"]}, "your own products"),
        (rpc(RevokeLicense), {"name": "x"}, "not granted a license with this name"),
        (rpc(RequestLicense), {"member": "bert"}, "your own products"),
        (rpc(SetStorefront), {"name": "Corner", "color": "green"}, "six hex digits"),
    ],
)
def test_invalid_storefront_operations_are_rejected(
    storefront_env: StorefrontEnvironment, operation: Any, fields: Any, message: str
) -> None:
    with pytest.raises((InvalidInputError, NotFoundError), match=message):
        storefront_env.net.run_operation("bert", operation, **fields)


def test_storefront_color_is_kept_until_cleared(storefront_env: StorefrontEnvironment) -> None:
    def set_color(**fields: Any) -> Any:
        storefront_env.net.run_operation("bert", rpc(SetStorefront), name="Corner", **fields)
        (storefront,) = storefront_env.net.run_operation("bert", rpc(ListStorefronts))["storefronts"]
        return storefront["color"]

    assert [set_color(color="#12654a"), set_color(text="New"), set_color(color="")] == ["12654a", "12654a", ""]
    assert set_color(color="#000000") == "000000", "black must not be treated as unset"


def test_long_section_name_is_truncated_and_section_size_is_limited(
    storefront_env: StorefrontEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    storefront_env.grant_license()
    storefront_env.net.run_operation("bert", rpc(SetStorefront), name="x" * 64)
    arguments: dict[str, Any] = {"storefront": "x" * 64, "name": "All that one needs for the very first loaf of bread"}
    result = storefront_env.net.run_operation("bert", rpc(SetSection), **arguments)
    assert len(result["key"]) == 12
    monkeypatch.setattr(sections, "MAX_SECTION_ITEMS", 1)
    storefront_env.add_item("flour")
    storefront_env.add_item("flour", note="The same again")
    with pytest.raises(InvalidInputError, match="can hold at most 1"):
        storefront_env.add_item("salt")


# Invalid messages


def send_raw_message(
    environment: StorefrontEnvironment, name: str, kind: str, to: str, thread_id: bytes, **body: Any
) -> None:
    """Send a message that a well-behaved node would not send."""
    party = messages.make_party_id(environment.net[to].member_id)

    def write(tx: Transaction, context: NodeContext) -> None:
        mailbox = MessageBox(tx, context)
        mailbox.send(kind, body, thread_id=thread_id, to=[party])

    environment.post.execute(name, write)


def test_commission_message_must_use_the_derived_thread_id(storefront_env: StorefrontEnvironment) -> None:
    storefront_env.grant_license()
    order = bytes.fromhex(storefront_env.place_order("cleo"))
    fields = {"number": "1", "storefront": STOREFRONT_KEY, "currency": "EUR", "amount_minor": 9_999, "due": True}
    with pytest.raises(ProtocolError) as error:
        send_raw_message(storefront_env, "cleo", COMMISSION, "bert", bytes(16), order=order, **fields)
    assert error.value.reason is RejectionReason.OUT_OF_RANGE
    assert get_commissions(storefront_env) == [("anna", 94, 0)]


def test_third_member_cannot_block_a_commission_report(storefront_env: StorefrontEnvironment) -> None:
    """Cleo, the buyer, knows the order ID and tries to start the thread of Anna's reports to Bert before Anna does."""
    net = storefront_env.net
    storefront_env.grant_license()
    order = bytes.fromhex(storefront_env.place_order("cleo", price_limit=None))
    thread_id = commissions.derive_commission_thread_id(order, net["anna"].member_id, net["bert"].member_id)
    body = {"storefront": STOREFRONT_KEY}
    message = make_message(net["cleo"], net["bert"], thread_id, body, kind="license")
    envelope = make_envelope(message, net["cleo"], net["bert"])
    context = net["bert"].context
    ((result, _detail),) = context.write(lambda tx: MessageBox(tx, context).receive([envelope]))
    assert result == RejectionReason.NOT_A_PARTY.value


def test_commission_debt_is_attributed_to_the_sender(storefront_env: StorefrontEnvironment) -> None:
    """Cleo reports a commission on anna's order, so the debt is cleo's."""
    storefront_env.grant_license()
    order = bytes.fromhex(storefront_env.place_order("cleo", price_limit=None))
    fields = {"number": "1", "storefront": STOREFRONT_KEY, "currency": "EUR", "amount_minor": 9_999, "due": True}
    send_raw_message(
        storefront_env,
        "cleo",
        COMMISSION,
        "bert",
        commissions.derive_commission_thread_id(
            order, *(storefront_env.net[name].member_id for name in ("cleo", "bert"))
        ),
        order=order,
        **fields,
    )
    assert get_commissions(storefront_env) == [("cleo", 0, 9_999)]


def test_offline_storefront_receives_commissions_later(storefront_env: StorefrontEnvironment) -> None:
    storefront_env.grant_license()
    storefront_env.net.offline.add("bert")
    storefront_env.fulfill_order(storefront_env.place_order("cleo"))
    assert get_commissions(storefront_env) == []
    storefront_env.net.offline.clear()
    storefront_env.net.clock.tick(20)
    storefront_env.post.deliver_all()
    assert get_commissions(storefront_env) == [("anna", 0, 94)], "the later of the two messages wins"


def test_license_requests_and_declines_trigger_notifications(storefront_env: StorefrontEnvironment) -> None:
    for name in ("anna", "bert"):
        context = storefront_env.net[name].context
        context.config = replace(context.config, smtp_server="mail.example", email="me@example.org")

    def get_notified_events(name: str, channel: DeliveryChannel = DeliveryChannel.EMAIL) -> list[str]:
        context = storefront_env.net[name].context
        return [
            item.body["event"] for item in context.database.read(get_due_notifications, context, "https://x", channel)
        ]

    storefront_env.post.execute("bert", rpc(RequestLicense), member="anna", text="Your flour?")
    assert (
        get_notified_events("anna"),
        get_notified_events("bert"),
        get_notified_events("anna", DeliveryChannel.WEBHOOK),
    ) == (["requested"], [], [])
    storefront_env.net.clock.tick()
    storefront_env.post.execute("anna", rpc(RejectLicenseRequest), member="bert", reason="Not now")
    storefront_env.net.clock.tick()
    storefront_env.post.execute("bert", rpc(RequestLicense), member="anna", text="Now?")
    assert (get_notified_events("anna"), get_notified_events("bert")) == (["requested"], ["rejected"]), (
        "two requests produce one notification"
    )
    storefront_env.grant_license(name="All")
    assert storefront_env.net.run_operation("anna", rpc(ListLicenses))["incoming_requests"] == [], (
        "a license for everyone resolves all requests"
    )


def test_licenses_and_unsettled_commissions_are_obligations(storefront_env: StorefrontEnvironment) -> None:
    context = storefront_env.net["anna"].context

    def list_texts() -> list[str]:
        return [str(text) for texts in context.database.read(list_obligations.run, context) for text in texts]

    storefront_env.post.execute("bert", rpc(RequestLicense), member="anna")
    assert list_texts() == ["Unanswered license requests: 1"]
    storefront_env.grant_license(name="For all")
    assert list_texts() == ["Published storefronts and licenses: 1"]
    order = storefront_env.place_order("cleo")
    canceled = storefront_env.place_order("cleo")
    storefront_env.revoke_license("For all")
    assert list_texts() == ["Unsettled commissions: 2"]
    storefront_env.post.execute(
        "anna", rpc(SubmitOrderAction), order=canceled, action="cancel", data={"reason": "Gone"}
    )
    storefront_env.fulfill_order(order)
    assert list_texts() == ["Unsettled commissions: 1"]
    storefront_env.net.run_operation("anna", rpc(MarkCommissionsPaid), member="bert", owed=True)
    assert list_texts() == []


def test_keeper_sees_and_disputes_a_withheld_confirmation(storefront_env: StorefrontEnvironment) -> None:
    env = storefront_env
    env.grant_license()
    order = env.place_order("cleo")  # 15.00 with shipping

    def list_unconfirmed(name: str) -> list[tuple[int, str]]:
        rows = env.net.run_operation(name, rpc(ListCommissions))["unconfirmed"]
        return [(row["pending"]["minor"], row["dispute"]) for row in rows]

    def dispute(reason: str, name: str = "bert") -> None:
        env.post.execute(name, rpc(DisputeCommission), member="anna", order=order, reason=reason)

    with pytest.raises(NotFoundError):
        dispute("Not mine", "cleo")
    kind = commissions.COMMISSION_DISPUTE
    order_id = bytes.fromhex(order)
    thread_id = messages.make_thread_id(kind, env.net["cleo"].member_id, env.net["anna"].member_id, order_id)
    send_raw_message(env, "cleo", kind, "anna", thread_id, order=order_id, reason="Not mine")
    assert (list_unconfirmed("bert"), list_unconfirmed("anna")) == ([(94, "")], [])
    dispute("Paid in cash")
    assert get_commissions(env) == [("anna", 94, 0)]
    seller = env.net["anna"].context
    assert [task[1] for task in seller.database.read(lambda tx: list(hooks.list_tasks(tx, seller)))] == [0, 1]
    for expected in ([(47, "Paid in cash")], []):
        env.post.execute(
            "anna", rpc(SubmitOrderAction), order=order, action="confirm_payment", data={"amount_minor": 750}
        )
        assert list_unconfirmed("bert") == list_unconfirmed("anna") == expected

    order = env.place_order("cleo")
    env.post.execute("anna", rpc(SubmitOrderAction), order=order, action="cancel", data={})
    dispute("Sold past me")
    assert list_unconfirmed("anna") == [(0, "Sold past me")]
    dispute("")
    assert (list_unconfirmed("bert"), list_unconfirmed("anna")) == ([(0, "")], [])
