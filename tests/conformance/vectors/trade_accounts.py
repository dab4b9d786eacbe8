"""Vectors for the messages of trade accounts (protocol/spec/trade-accounts.md)."""

from __future__ import annotations

from typing import Any

from coopnode.protocol.crypto import keys
from coopnode.protocol.orders.trade_accounts import sign_company_message
from tests.conformance.vectors.builders import COOP, NOW_MS, Vector, make_bytes, make_vector
from tests.conformance.vectors.messaging import ANNA, BERT, CLEO, GUEST, make_message, omit_field

SEED = make_bytes("company key", 32)
THREAD = make_bytes("trade thread", 16)
TRANSFER_SEED = make_bytes("transfer key", 32)
TERMS = {
    "application": NOW_MS,
    "status": "approved",
    "currency": "EUR",
    "credit_limit_minor": 50_000,
    "payment_days": 30,
}


def build_trade_account_vectors() -> list[Vector]:
    def make(name: str, description: str, expect: str, body: dict[str, Any], **changes: Any) -> Vector:
        data = make_message(**{"kind": "trade_account", "thread": THREAD, "body": body} | changes)
        return make_vector(name, description, "trade_message", expect, data=data.hex(), coop=COOP.hex())

    def sign(message_type: str, coop: bytes = COOP) -> dict[str, Any]:
        body = {"type": message_type, "customer": keys.derive_public_key(SEED), "revision": NOW_MS, "sequence": 2}
        body["transfer_key"] = keys.derive_public_key(TRANSFER_SEED)
        seeds = {"signature": SEED, "transfer_signature": TRANSFER_SEED}
        return body | {name: sign_company_message(coop, THREAD, body, seed) for name, seed in seeds.items()}

    def to_bert(message_type: str, **fields: Any) -> dict[str, Any]:
        return {"type": message_type, "customer": BERT[:20], "revision": NOW_MS, **fields}

    own = {"type": "application", "customer": ANNA[:20], "revision": NOW_MS}
    move = sign("move")
    terms = to_bert("terms", **TERMS)
    repayment = to_bert("credit", amount_minor=-500, currency="EUR")
    statement = to_bert("statement", balance_minor=950, prepaid_minor=0, invoices=[["2027-00001", NOW_MS, 950]])
    close = {"type": "close", "customer": move["customer"], "revision": NOW_MS}
    confirm = close | {"type": "confirm", "candidate": CLEO[:20]}
    home = to_bert("home", sequence=2, home=BERT[:20], candidate=CLEO[:20], transfer_key=move["transfer_key"])
    return [
        make("application of a member", "needs no further signature", "ok", own),
        make(
            "application for another member", "the customer is the author", "not_a_party", own | {"customer": CLEO[:20]}
        ),
        make("application to a guest", "the seller has seat 0", "not_a_party", own, to=[BERT[:20] + b"\x01"]),
        make("application to two", "one recipient", "not_a_party", own, to=sorted([BERT, CLEO]), read=[0, 0]),
        make("application as a reply", "it must start its thread", "not_a_party", own, number=1),
        make("unknown type", "not one of the nine", "out_of_range", own | {"type": "gift"}),
        make("application of a company", "signed with its key", "ok", sign("application"), author=GUEST),
        make("move", "signed with the company's key", "ok", move, author=GUEST),
        make("move of a member", "only companies move", "not_a_party", own | {"type": "move"}),
        make(
            "company with a member's ID",
            "a key has 32 bytes",
            "not_a_party",
            move | {"customer": CLEO[:20]},
            author=GUEST,
        ),
        make("move without a signature", "required", "wrong_shape", omit_field(move, "signature"), author=GUEST),
        make("move with a raised sequence", "it is signed", "bad_signature", move | {"sequence": 3}, author=GUEST),
        make("move in another thread", "a replay", "bad_signature", move, author=GUEST, thread=bytes(16)),
        make("move from another co-op", "a replay", "bad_signature", sign("move", bytes(32)), author=GUEST),
        make(
            "application as a move", "the type is signed", "bad_signature", move | {"type": "application"}, author=GUEST
        ),
        make(
            "move without the transfer key",
            "both keys sign",
            "bad_signature",
            move | {"transfer_signature": move["signature"]},
            author=GUEST,
        ),
        make("import", "signed like a move", "ok", sign("import"), author=GUEST),
        make("confirm", "the home node's word", "ok", confirm, author=GUEST),
        make(
            "confirm of nobody", "it names the candidate", "wrong_shape", omit_field(confirm, "candidate"), author=GUEST
        ),
        make("close", "only the common fields", "ok", close, author=GUEST),
        make("close of a member", "only for companies", "not_a_party", own | {"type": "close"}),
        make("home", "with a candidate", "ok", home | {"customer": move["customer"]}, to=[BERT[:20] + b"\x01"]),
        make("home of a member", "only for companies", "not_a_party", home),
        make("terms", "for a member", "ok", terms | {"monthly_invoice": True, "price_list": "Restaurants"}),
        make(
            "terms for a company", "to seat 1", "ok", terms | {"customer": move["customer"]}, to=[BERT[:20] + b"\x01"]
        ),
        make("pending terms", "not a decision", "out_of_range", terms | {"status": "pending"}),
        make("negative credit limit", "at least 0", "out_of_range", terms | {"credit_limit_minor": -1}),
        make("terms with an unknown field", "exactly these fields", "wrong_shape", terms | {"discount": 1}),
        make("statement", "one open invoice", "ok", statement),
        make("repayment", "a negative amount", "ok", repayment),
        make("bounced check", "a reversal", "ok", repayment | {"method": "check", "reversal": True}),
    ]
