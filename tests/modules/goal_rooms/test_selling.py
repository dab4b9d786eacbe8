"""Tests for rooms as sellers use them: templates, colleagues, offers and the hand-over."""

from __future__ import annotations

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.modules.goal_rooms import handlers, offers, service
from coopnode.modules.goal_rooms.rpc_schemas import CreateRoom, ListRoomGuests, ListRooms
from coopnode.modules.trade_accounts.rpc_schemas import SetCustomerTerms
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.cart import checkout
from coopnode.shop.orders.rpc_schemas import SubmitOrderAction
from coopnode.shop.orders.tables.orders import OrderFilter, OrderTable
from coopnode.shop.payments import methods
from coopnode.shop.payments.methods import save_payment_methods
from coopnode.shop.payments.rpc_schemas import PaymentMethodSettings
from coopnode.shop.users.rpc_schemas import AddUser
from tests.modules.goal_rooms.room_environment import GOAL, RoomEnvironment
from tests.modules.goal_rooms.selling import PROSPECT, act_as_ben, get_sale, make_offer, open_for_prospect
from tests.shop.taxes.sample_shops import place_in_texas
from tests.shop.treasury.treasury_coop import set_policy
from tests.support.rpc import rpc


def test_seller_opens_a_room_from_a_template_or_an_earlier_room(room_env: RoomEnvironment) -> None:
    first = open_for_prospect(room_env, template="onboarding")
    view = room_env.view_room("solar", first, seat=PROSPECT)
    assert (view["is_buyer"], view["terms"]["goal"]) == (True, "Halve the energy bill")
    assert [task["assignee"] for task in view["tasks"]] == ["solar", "Gil", "solar"]
    assert [step["kind"] for step in view["steps"]] == ["goal", "results"]
    room_env.net.clock.tick(24 * 60)
    second = room_env.post.execute("solar", rpc(CreateRoom), title="Again", buyer="bakery", template=first)["room"]
    copy = room_env.view_room("bakery", second)
    assert (copy["is_buyer"], copy["terms"], copy["tasks"][1]["assignee"]) == (True, None, "bakery")
    assert [task["due_ms"] - 86_400_000 for task in copy["tasks"]] == [task["due_ms"] for task in view["tasks"]]


def test_removed_colleague_reads_nothing_more_and_their_work_stays(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    seat = room_env.invite("solar", room, guest="Customer success", role="expert")["seat"]
    room_env.invite("solar", room, member="expert", role="partner")
    for name, own_seat, assignee in (("solar", seat, "Customer"), ("expert", 0, "expert")):
        room_env.perform(name, room, "comment", {"text": f"From {name}"}, seat=own_seat)
        room_env.perform(name, room, "save_commitment", {"text": name, "assignee": assignee}, seat=own_seat)
        room_env.perform("solar", room, "remove_participant", {"participant": assignee})
    room_env.perform("bakery", room, "comment", {"text": "Between the two of us"})
    room_env.converge(11)
    view = room_env.view_room("bakery", room)
    assert [message["author"] for message in view["messages"]] == [
        "Customer success (guest via solar)",
        "expert",
        "bakery",
    ]
    assert [(item["assignee"], item["response"]) for item in view["commitments"]] == [("solar", "accepted")] * 2
    assert not room_env.has_text_on_disk("expert", "Between the two of us")
    with pytest.raises(NodeError, match="no longer in this room"):
        room_env.view_room("solar", room, seat=seat)
    room_env.invite("bakery", room, guest="Purchasing")
    with pytest.raises(InvalidInputError, match="only the buyer can remove"):
        room_env.perform("solar", room, "remove_participant", {"participant": "Purchasing"})


def test_handover_carries_goal_criteria_and_promises(room_env: RoomEnvironment) -> None:
    room = open_for_prospect(room_env)
    room_env.invite("solar", room, member="heat")
    room_env.perform("solar", room, "save_commitment", {"text": "Ready by Easter", "assignee": "solar"})
    room_env.perform("solar", room, "save_commitment", {"text": "Open the roof", "assignee": "Gil"}, seat=PROSPECT)
    room_env.perform("solar", room, "save_task", {"title": "Train the team", "assignee": "solar"})
    room_env.perform("solar", room, "hand_over", {"participant": "heat", "text": "They bake at night"})
    room_env.perform("solar", room, "save_commitment", {"key": "Ready", "text": "Ready some day"}, PROSPECT)
    assert room_env.view_room("heat", room)["pending_actions"] == ["handover"]
    with pytest.raises(InvalidInputError, match="No hand-over is waiting"):
        room_env.perform("solar", room, "acknowledge")
    room_env.perform("heat", room, "acknowledge")
    view = room_env.view_room("solar", room, seat=PROSPECT)
    (handover,) = view["handovers"]
    assert (handover["goal"], handover["metrics"][0]["target"]) == ("Halve the energy bill", "2600")
    assert [promise["text"] for promise in handover["promises"]] == ["Ready by Easter"]
    assert handover["acknowledged_ms"]
    assert [item["assignee"] for item in (*view["tasks"], *view["commitments"])] == ["heat", "heat", "Gil"]


def test_offer_is_ordered_once_at_its_price_instead_of_the_catalog_price(room_env: RoomEnvironment) -> None:
    room_env.add_product("solar", "crm", 1_190_000)
    room = room_env.open_room("bakery", "solar", "heat")
    offer = make_offer(room_env, room, "crm: 9000 EUR")
    with pytest.raises(InvalidInputError, match="Only the buyer"):
        room_env.perform("heat", room, "accept_offer", offer)
    with pytest.raises(InvalidInputError, match="total is 9000"):
        room_env.perform("bakery", room, "accept_offer", offer | {"total": "8000 EUR"})
    for _ in range(2):
        room_env.perform("bakery", room, "accept_offer", offer)
    sale = get_sale(room_env, room)
    assert (sale["status"], sale["total"]["minor"], sale["number"][-5:]) == ("accepted", 900_000, "00001")
    assert room_env.view_room("heat", room)["offers"][0]["order_status"] == "accepted"
    with pytest.raises(InvalidInputError, match="already been ordered"):
        room_env.perform("solar", room, "remove_item", {"key": offer["key"]})
    room_env.post.execute("solar", rpc(SubmitOrderAction), order=sale["id"], action="cancel", data={})
    room_env.converge(11)
    room_env.perform("bakery", room, "accept_offer", offer)
    assert get_sale(room_env, room)["id"] != sale["id"]


def test_prospect_accepts_an_offer_with_services_and_shipping(room_env: RoomEnvironment) -> None:
    room_env.add_product("solar", "panel", 40_000)
    room = open_for_prospect(room_env)
    offer = make_offer(room_env, room, "panel: 25 x 300", "Mounting: 2 x 1,5k EUR + 19%", shipping="50")
    contact = {"name": "Gil", "email": "gil@example.org"}
    address = {"street": "Hauptstraße 1", "postcode": "10115", "city": "Berlin", "country": "DE"}
    with pytest.raises(InvalidInputError, match="needs a shipping address"):
        room_env.perform("solar", room, "accept_offer", offer | contact, seat=PROSPECT)
    view = room_env.perform("solar", room, "accept_offer", offer | contact | address, seat=PROSPECT)
    assert view["offers"][0]["order_path"].startswith("/order/")
    assert room_env.view_room("solar", room)["offers"][0]["order_path"] == ""
    assert get_sale(room_env, room)["total"]["minor"] == 750_000 + 357_000 + 5_000


def test_withdrawn_or_expired_offer_cannot_be_ordered(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    withdrawn, expired = (make_offer(room_env, room, "Advice: 100 EUR") for _ in range(2))
    room_env.net.offline.add("bakery")
    room_env.perform("solar", room, "remove_item", {"key": withdrawn["key"]})
    room_env.perform("bakery", room, "accept_offer", withdrawn)
    room_env.converge(11)
    sales = room_env.net["solar"].context.database.read(
        lambda tx: tx.table(OrderTable).search(OrderFilter(OrderSide.SELLER), 9)
    )
    assert [sale.status for sale in sales] == ["rejected"]
    room_env.net.clock.tick(32 * 24 * 60)
    with pytest.raises(InvalidInputError, match="can no longer be accepted"):
        room_env.perform("bakery", room, "accept_offer", expired)


def test_offer_cannot_be_ordered_by_a_rival_or_after_its_author_has_left(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    form = make_offer(room_env, room, "Advice: 100 EUR")
    seller = room_env.net["solar"].context

    def order_directly(name: str) -> list[str]:
        context = room_env.net[name].context
        loaded = context.database.read(service.resolve_room, context, room)
        offer = offers.decode_quote(loaded.room.items[bytes.fromhex(form["key"])])
        assert offer is not None
        drafts = [checkout.SellerOrderDraft.from_offer(seller.member_id, offer, 10**9)]
        context.database.write(lambda tx: checkout.check_out(tx, context, name, drafts, {}, {}, seat=0))
        room_env.converge(11)
        return [
            row.status
            for row in seller.database.read(lambda tx: tx.table(OrderTable).search(OrderFilter(OrderSide.SELLER), 9))
        ]

    assert order_directly("heat") == ["rejected"]
    room_env.perform("solar", room, "leave")
    assert room_env.view_room("bakery", room)["offers"][0]["is_expired"]
    assert order_directly("bakery") == ["rejected"] * 2


def test_member_invited_by_a_seller_gets_a_history_that_arrives_in_pieces(
    room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    room = room_env.open_room("bakery", "solar", "heat", goal=GOAL)
    monkeypatch.setattr(handlers, "MAX_BATCH_ENTRIES", 1)
    room_env.invite("solar", room, member="expert", role="partner")
    room_env.perform("expert", room, "comment", {"text": "Glad to help"})
    assert room_env.get_entry_ids("expert", room) == room_env.get_entry_ids("heat", room)
    assert room_env.count_undelivered("solar") == room_env.count_undelivered("expert") == 0
    room_env.perform("bakery", room, "remove_participant", {"participant": "solar"})
    assert room_env.view_room("expert", room)["status"] == "left"


def test_staff_take_over_and_make_offers_under_their_own_name(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", goal=GOAL)
    for username, role in (("ben", "manager"), ("pia", "fulfillment")):
        room_env.post.execute("solar", rpc(AddUser), username=username, role=role)
    room_env.perform("solar", room, "agree")
    room_env.perform("solar", room, "save_task", {"title": "Train", "assignee": "solar"})
    with pytest.raises(NodeError, match="No participant"):
        room_env.perform("solar", room, "hand_over", {"participant": "pia"})
    room_env.perform("solar", room, "hand_over", {"participant": "Ben"})
    assert room_env.net.run_operation("solar", rpc(ListRooms))["rooms"][0]["pending_actions"] == ["handover"]
    assert room_env.net.run_operation("solar", rpc(ListRoomGuests))["guests"] == []
    act_as_ben(room_env, room, "acknowledge")
    withdrawn, key = (act_as_ben(room_env, room, "add_offer", lines=["Advice: 100 EUR"])["key"] for _ in range(2))
    room_env.perform("solar", room, "remove_item", {"key": withdrawn})
    view = room_env.perform("bakery", room, "accept_offer", {"key": key, "total": "100 EUR"})
    ben = "ben (staff of solar)"
    assert ([offer["author"] for offer in view["offers"]], view["tasks"][0]["assignee"]) == ([ben], ben)
    assert get_sale(room_env, room)["status"] == "accepted"
    room_env.perform("bakery", room, "propose", {"goal": "More"})
    assert act_as_ben(room_env, room, "agree")["terms"]["goal"] == "More"


def test_other_member_cannot_seat_staff_and_guests_cannot_find_them(room_env: RoomEnvironment) -> None:
    room = open_for_prospect(room_env)
    room_env.post.execute("solar", rpc(AddUser), username="ben", role="manager")
    with pytest.raises(NodeError, match="No member"):
        room_env.invite("solar", room, member="ben", seat=PROSPECT)
    room = room_env.open_room("bakery", "solar")
    invitation = {"type": "invite", "name": "ben", "role": "colleague", "history_access": "all"}
    room_env.write_changes("bakery", room, {**invitation, "party": room_env.net["solar"].member_id + b"\x80"})
    assert act_as_ben(room_env, room, "comment", text="Hello")["messages"][0]["author"] == "solar"


@pytest.mark.parametrize(
    ("is_prepaid", "fields", "text", "terms"),
    [
        (False, {}, "Invoice, due in 14 days", ("invoice", 14)),
        (False, {"payment_days": "0"}, "Invoice", ("invoice", 0)),
        (False, {"payment": "pickup"}, "Pay at pickup", ("pickup", None)),
        (True, {}, "Bank transfer in advance, due in 7 days", ("transfer", 7)),
        (True, {"payment_days": "45"}, "Invoice, due in 45 days", ("invoice", 45)),
    ],
)
def test_order_has_the_payment_terms_of_the_offer(
    room_env: RoomEnvironment, *, is_prepaid: bool, fields: dict[str, str], text: str, terms: tuple[str, int | None]
) -> None:
    if is_prepaid:
        transfer = PaymentMethodSettings("transfer", "transfer", 7, iban="DE89370400440532013000")
        room_env.post.execute("solar", lambda tx, context: save_payment_methods(tx, context, [transfer]))
    room = open_for_prospect(room_env)
    form = make_offer(room_env, room, "Advice: 100 EUR", **fields) | {"name": "Gil", "email": "gil@example.org"}
    (offer,) = room_env.perform("solar", room, "accept_offer", form, seat=PROSPECT)["offers"]
    assert offer["payment_terms"] == text
    assert (offer["is_awaiting_payment"], offer["is_pickup"]) == (terms[0] == "transfer", terms[0] == "pickup")
    method = get_sale(room_env, room)["payment"]["method"]
    assert (method["kind"], method["due_days"]) == terms


def test_payment_terms_that_cannot_apply_are_refused(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    for fields in ({"payment": "gold"}, {"payment_days": "366"}, {"payment": "pickup", "shipping": "5"}):
        with pytest.raises(InvalidInputError, match="payment"):
            make_offer(room_env, room, "Advice: 100 EUR", **fields)
    set_policy(room_env.net, "central_billing", "yes")
    with pytest.raises(InvalidInputError, match="monthly statement"):
        make_offer(room_env, room, "Advice: 100 EUR", payment_days="30")
    view = room_env.perform("bakery", room, "accept_offer", make_offer(room_env, room, "Advice: 100 EUR"))
    assert view["offers"][0]["payment_terms"] == "Monthly statement"
    assert get_sale(room_env, room)["on_statement"]


@pytest.mark.parametrize(("first", "second", "status"), [("bakery", "solar", "open"), ("solar", "bakery", "closed")])
def test_next_goal_keeps_the_people(room_env: RoomEnvironment, first: str, second: str, status: str) -> None:
    room = room_env.open_room("bakery", "solar", goal=GOAL)
    seat = room_env.invite("solar", room, guest="Fitter")["seat"]
    room_env.perform("solar", room, "agree")
    room_env.perform("bakery", room, "close", {"result": "reached", "reason": "Halved"})
    assert room_env.perform(first, room, "propose", {"goal": "Save water"})["status"] == status
    assert room_env.view_room(second, room)["pending_actions"] == ["sign"]
    room_env.perform(second, room, "agree")
    view = room_env.perform("solar", room, "save_task", {"title": "Measure"}, seat=seat)
    assert (view["terms"]["goal"], view["terms"]["budget"], view["metrics"]) == ("Save water", None, [])
    assert [(old["goal"], old["result"]) for old in view["earlier_outcomes"]] == [(GOAL["goal"], "reached")]


@pytest.mark.parametrize(("line", "kind"), [("Advice: 100 EUR", "none"), ("panel: 100 EUR", "pickup")])
def test_only_goods_are_picked_up(room_env: RoomEnvironment, line: str, kind: str) -> None:
    room_env.add_product("solar", "panel", 40_000)
    room = room_env.open_room("bakery", "solar")
    room_env.perform("bakery", room, "accept_offer", make_offer(room_env, room, line, "Training: 5 EUR"))
    assert get_sale(room_env, room)["shipping_method"]["kind"] == kind


@pytest.mark.parametrize(("central_billing", "days"), [("no", 13), ("no", None), ("yes", 1)])
def test_worse_payment_terms_wait_for_the_buyer(
    room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch, central_billing: str, days: int | None
) -> None:
    set_policy(room_env.net, "central_billing", central_billing)
    room = room_env.open_room("bakery", "solar")
    form = make_offer(room_env, room, "Advice: 100 EUR")
    with pytest.raises(InvalidInputError, match="terms have changed"):
        room_env.perform("bakery", room, "accept_offer", form | {"terms": "Invoice, due in 60 days"})
    set_policy(room_env.net, "central_billing", "no")
    fields = {"payment_methods": [{"name": "invoice", "kind": "invoice", "due_days": days}]} if days else {}
    monkeypatch.setattr(methods, "build_quote_fields", lambda *_: fields)
    room_env.perform("bakery", room, "accept_offer", form)
    room_env.converge(11)
    assert room_env.view_room("bakery", room)["offers"][0]["order_status"] == "quoted"


@pytest.mark.parametrize(
    ("limit", "typed", "days", "status"),
    [("500", "", 21, "accepted"), ("500", "60", 60, "accepted"), ("50", "60", 60, "ordered")],
)
def test_offer_keeps_to_a_trade_account(
    room_env: RoomEnvironment, limit: str, typed: str, days: int, status: str
) -> None:
    terms = {"status": "approved", "credit_limit": limit, "payment_days": 21}
    room_env.post.execute("solar", rpc(SetCustomerTerms), customer="bakery", **terms)
    room = room_env.open_room("bakery", "solar")
    room_env.perform("bakery", room, "accept_offer", make_offer(room_env, room, "Advice: 100 EUR", payment_days=typed))
    room_env.converge(11)
    [offer] = room_env.view_room("bakery", room)["offers"]
    assert (offer["order_status"], f"{days} days" in offer["payment_terms"]) == (status, True)


def test_offer_has_net_shipping_and_the_tax_at_the_buyers_address(room_env: RoomEnvironment) -> None:
    place_in_texas(room_env.net, "solar", "bakery")
    room = room_env.open_room("bakery", "solar")
    offer = make_offer(room_env, room, "Panel: 100 USD", shipping="10")
    assert offer["total"] == "120.01 USD"
    room_env.perform("bakery", room, "accept_offer", offer)
    assert get_sale(room_env, room)["total"]["minor"] == 12_001
