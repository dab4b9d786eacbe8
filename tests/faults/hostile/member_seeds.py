"""A valid example of everything that a member can send. Where the protocol has test vectors, they are the source."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import cache
from hashlib import sha256
from typing import Any

from coopnode.protocol.encoding import encode, unpack
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.goal_rooms import changes
from coopnode.protocol.governance.statements import decode_statement
from coopnode.protocol.messaging.messages import SALT_BYTES, decode_direct_message
from coopnode.protocol.orders import events, trade_accounts
from coopnode.protocol.p2p.messages import decode_wire_message
from tests.fuzz.protocol_targets import _load_vectors
from tests.support.populated_coop import ALL_LISTING_FIELDS

Fields = dict[str, Any]
SKU = "flour"
"""A product of both the honest and the dishonest member."""
RFQ_TITLE = "Sacks"
_CAMPAIGN = encode(
    {
        "kind": "campaign",
        "title": "Harvest",
        "text": "",
        "code_prefix": "A",
        "first_day": "0001-01-01",
        "last_day": "9999-12-31",
        "image": None,
    }
)
_MAX_SEED_BYTES = 3_000


def list_records(own_id: bytes, other_id: bytes, now_ms: int) -> list[tuple[str, str, Fields]]:
    """Return (collection, key, value) rows. A `{}` in a key stands for a number that makes it unique."""
    named = {"name": "Corner", "text": "Good"}
    money = {"currency": "EUR"}
    until = {"until_ms": now_ms + 10**9}
    flour = {"title": "Flour 1 kg", "price_minor": 100, **money}
    details = {"base_quantity": 2, "deposit_minor": 8, "price_tiers": [[5, 90]], "quantity_step": "0.5", "unit": "KGM"}
    labels = {"allergens": ["gluten"], "ingredients": "Wheat", "variant_of": SKU, "attributes": {"size": "1 kg"}}
    place = {"address": "Lane 1", "country": "DE", "place": {"lat_e7": 1, "lon_e7": 2}, "opening_hours": "24/7"}
    contact = {"email": "m@m.example", "phone": "1", "url": "https://m.example", "languages": ["de"]}
    fee = {"name": "parcel", "fee_minor": 200, "tax_bp": 1_900, "max_weight_g": 9_000, **money}
    schedule = {"capacity": 1, "cutoff_days": 1, "cutoff_minute": 60, "time_zone": "Europe/Berlin", "weekdays": [2]}
    totals = [1_000, 0, 1, bytes(32), 0, 0, 0]
    guide = {"title": "Guide", "text": "# Baking"}
    group_buy = {
        "seller": other_id,
        "status": "open",
        "supplier": "Far",
        "offers_price_list": True,
        "max_freight_bp": 5,
    }
    product = [SKU, "Flour", 530, 12, 2, 0, 0, 0, 20, 0, "0.5", 0, encode(flour | details)]
    return [
        ("listing", "a{}", flour | ALL_LISTING_FIELDS),
        ("listing", "b{}", flour | details | labels),
        ("stock", "a{}\0", {"quantity_milli": 5_000, "updated_at_ms": now_ms}),
        ("profile", "self", named | place | contact),
        ("category", "{}", {"category": ["Tools"], "maps_to": ["food"]}),
        ("legal", "terms/en/0", {"text": "Pay first."}),
        ("storefront", "s{}", named | {"color": 1, "domain": "m.example", "embed_origins": ["https://m.example"]}),
        ("page", "p{}", {"name": "About us", "text": "We *mill*."}),
        ("section", "s0/{}", named | {"items": [[own_id, "a0", 1, "Fine"]], "is_bundle": True, "position": 1}),
        ("section", "s0/r{}", named | {"relation": "accessory", "related_listing": [own_id, "a0"]}),
        (
            "policy",
            "shipping/{}",
            fee | {"kind": "shipping", "days": [1, 2], "countries": ["CH"], "weight_rates": [[9, 1]]},
        ),
        ("policy", "pickup-route/{}", fee | {"kind": "pickup_route", "per_km_minor": 5, "within_m": 900}),
        ("policy", "delivery-days/{}", {"kind": "delivery_days", "name": "parcel", "schedule": schedule}),
        ("policy", "license/{}", {"kind": "license", "name": "All", "commission_bp": 200, **until}),
        ("policy", "payment/{}", {"kind": "payment", "name": "bank", "method": "transfer", "due_days": 7, **money}),
        ("policy", "tax/{}", {"kind": "tax", "countries": ["CH"], "tax_bp": 700, "tax_class": "food"}),
        (
            "rfq",
            "{}",
            {"title": "Oven", "updated_at_ms": now_ms, "budget_minor": 9, "quantity_milli": 1, **money, **until},
        ),
        ("testimonial", "{:016x}", {"signed": bytes(64) + encode({"v": 1})}),
        ("discount", "{}", {"name": "Us", "audience": "members", "discount_bp": 500, "min_quantity": 1, **until}),
        ("group-buy", "g{}", group_buy | {"title": "Flour", "closes_ms": now_ms + 10**9, **money}),
        ("group-buy-part", "g{}/0", {"products": [product]}),
        ("supplier", "{:08x}", {"name": "Far", "email": "m@m.example", **money}),
        ("supplier-listing", "00000000{}", flour | details),
        ("supplier-purchases", "g{}/1", {"supplier": "Far", "at_ms": now_ms, "purchases": [[own_id, 5]], **money}),
        ("hidden", "m" * 20 + "{}", {"reason": "Spam", "at_ms": now_ms}),
        ("cost", "self", {"monthly_minor": 500, "text": "Server", **money}),
        ("account", "202612/EUR/{:040x}", {"billed_sales": [1_070, 0], "bought": totals, "sold": totals}),
        (
            "journal",
            f"{now_ms}-{{}}",
            {"kind": "payment", "amount_minor": 1, "at_ms": now_ms, "member": own_id, **money},
        ),
        ("countersigned", f"editor/{other_id.hex()}/{{}}", {"at_ms": now_ms, "digests": bytes(16)}),
        ("record-copy", other_id.hex() + "/{:032x}", {"collection": "guide", "key": b"g/1", "value": encode(guide)}),
        ("guide", f"g{{}}/{now_ms}", guide),
        ("handbook", f"g{{}}/{now_ms}", guide),
        ("brand", f"b{{}}/{now_ms}", named),
        ("brand-license", f"b{{}}/{now_ms}", {"skus": [SKU], "guide": "g0", **until}),
        ("guide-confirmation", sha256(b"g0").hexdigest(), {"version_ms": now_ms}),
        ("collecting", f"license/{other_id.hex()}", {"kind": "collecting_license", "limit_minor": 9, **money}),
        ("promotion", sha256(_CAMPAIGN).hexdigest()[:32], {"content": _CAMPAIGN, "discount_key": bytes(32)}),
    ]


def _collect(examples: Iterable[bytes], parse: Callable[[bytes], tuple[Any, Any]]) -> dict[Any, Any]:
    """Return the valid example with the most fields for each type. *parse* returns (type, value)."""
    seeds: dict[Any, Any] = {}
    for data in examples:
        with suppress(ProtocolError, LookupError):
            if type(data) is bytes and len(data) < _MAX_SEED_BYTES:
                name, value = parse(data)
                seeds[name] = max(seeds.get(name, value), value, key=len)
    return seeds


def _list_data(operation: str) -> list[bytes]:
    return [vector["data"] for vector in _load_vectors()[operation]]


@cache
def load_statements() -> dict[str, Fields]:
    """Return the fields of a statement of each kind."""
    return _collect(
        _list_data("statement_decode"), lambda data: ((parsed := decode_statement(data)).kind, parsed.fields)
    )


@cache
def load_wire_messages() -> dict[int, list[Any]]:
    """Return a wire message of each type, by number."""
    return _collect(_list_data("message"), lambda data: (decode_wire_message(data).number, unpack(data)))


@cache
def load_order_events() -> dict[str, Fields]:
    """Return the body of each order event."""

    def parse(data: bytes) -> tuple[str, Fields]:
        body = decode_direct_message(data).body
        events.parse_event_kind(body)
        return body["event"], body

    without_vectors: dict[str, Fields] = {
        "correct_customer": {},
        "dispute": {"text": "Late"},
        "payment_link": {"amount_minor": 200, "payment_id": "1", "until_ms": 1, "url": "https://m.example"},
        "payment_reminder": {"text": "Due"},
        "request_payment_link": {},
        "update_pickups": {"pickups": [{"goods": [["Flour", 1]], "member": bytes(20), "status": "preparing"}]},
    }
    examples = _collect((data for vector in _load_vectors()["order"] for data in vector["letters"]), parse)
    return {event: body | {"event": event} for event, body in without_vectors.items()} | examples


@cache
def load_room_changes() -> dict[str, Fields]:
    """Return each kind of change to a goal room."""

    def parse(payload: bytes) -> tuple[str, Fields]:
        change = unpack(payload[SALT_BYTES:])[-1]
        changes.validate_change(change)
        return f"{change['type']} {change.get('kind', '')}".strip(), change

    return _collect((payload for vector in _load_vectors()["room"] for _, payload in vector["entries"]), parse)


def list_direct_messages(own_id: bytes, other_id: bytes, rfq_key: str) -> list[tuple[str, Fields]]:
    """Return (kind, body) for the direct messages. Orders and goal rooms have further seeds above."""

    def parse_trade_message(data: bytes) -> tuple[str, Fields]:
        trade_accounts.check_trade_message(message := decode_direct_message(data))
        return message.body["type"], message.body

    money = {"currency": "EUR"}
    price_list = {"name": "Contract", "revision": 5}
    head = {"customers": [other_id], "parts": 1, "parts_revision": 5, "tax_included": None, "version": 1, **money}
    creditor = {"creditor_id": "DE98ZZZ09999999999"}
    return [
        ("order", {"event": "request_quote", "items": [[SKU, 2]], "country": "DE", "purchase_order_number": "7"}),
        ("room", {"room": bytes(16), "want": [bytes(32)], "have": [bytes(32)], "part": b"x", "erase": False}),
        ("audit", {"buyer": own_id, "seller": other_id, "month": 202612, "threads": [], **money}),
        ("audit", {"last": True, "part": encode([])}),
        ("commission", {"amount_minor": 9, "due": True, "number": "1", "order": bytes(16), "storefront": "s", **money}),
        *(
            (
                "bill",
                {"event": event, "charge": "commission", "month": 202612, "currency": "EUR", "number": "1", "at_ms": 1}
                | {
                    "amount_minor": 119,
                    "net_minor": 100,
                    "tax_minor": 19,
                    "tax_category": "S",
                    "tax_bp": 1900,
                    "credits": "",
                },
            )
            for event in ("document", "paid")
        ),
        ("commission_dispute", {"order": bytes(16), "reason": "Paid"}),
        ("license", {"storefront": "s0", "text": "Please"}),
        ("license", {"reason": "No"}),
        ("mandate", {"event": "request", "creditor_name": "North", **creditor}),
        (
            "mandate",
            {"event": "grant", "bic": "", "debited_months": [], "iban": "NL91ABNA0417164300", "name": "M", **creditor},
        ),
        ("price_list", price_list | head | {"part": 0}),
        ("price_list", price_list | {"part": 1, "lines": encode([["a0", 1, 100, 0, 0, 0, "", "", "", False]])}),
        ("rfq_response", {"kind": "offer", "rfq": rfq_key, "skus": ["a0"], "text": "Here"}),
        ("trade_account", {"type": "application", "customer": own_id, "revision": 1}),
        *(("trade_account", body) for body in _collect(_list_data("trade_message"), parse_trade_message).values()),
    ]
