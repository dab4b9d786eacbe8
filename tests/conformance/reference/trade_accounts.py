"""Reference for the messages of trade accounts (protocol/spec/trade-accounts.md)."""

from __future__ import annotations

from tests.conformance.reference.encoding import (
    Validator,
    VectorInput,
    VectorOutput,
    array_of,
    binary,
    boolean,
    check_fields,
    check_signature,
    encode_canonical,
    integer,
    one_of,
    require,
    signing_input,
    text_field,
    tuple_of,
    unhex,
)
from tests.conformance.reference.messaging import parse_message
from tests.conformance.reference.orders import AMOUNT, MINOR, MS, SHORT_TEXT, check_currency

COMMON = {
    "type": one_of("application", "move", "import", "confirm", "close", "home", "terms", "statement", "credit"),
    "customer": binary(1, 32),
    "revision": MS,
}
PROOF = {
    "sequence": integer(0, 2**52),
    "signature": binary(64),
    "transfer_key": binary(32),
    "transfer_signature": binary(64),
}
REQUIRED: dict[str, dict[str, Validator]] = {
    "home": {"sequence": MS},
    "terms": {
        "application": MS,
        "status": one_of("approved", "suspended", "declined"),
        "currency": check_currency,
        "credit_limit_minor": MINOR,
        "payment_days": integer(0, 365),
    },
    "statement": {
        "balance_minor": AMOUNT,
        "prepaid_minor": AMOUNT,
        "invoices": array_of(0, 200, tuple_of(SHORT_TEXT, MS, MINOR)),
    },
    "credit": {"amount_minor": AMOUNT, "currency": check_currency},
}
OPTIONAL: dict[str, dict[str, Validator]] = {
    "home": {"home": binary(20), "candidate": binary(20), "transfer_key": binary(32)},
    "terms": {
        "exemption_reason": text_field(1, 500),
        "monthly_invoice": boolean,
        "price_list": SHORT_TEXT,
        "vat_id_verified": boolean,
    },
    "credit": {"method": SHORT_TEXT, "reference": SHORT_TEXT, "reversal": boolean},
}


def op_trade_message(inputs: VectorInput) -> VectorOutput:
    message = parse_message(unhex(inputs["data"]))
    body = message["body"]
    check_fields({name: value for name, value in body.items() if name in COMMON}, COMMON)
    require((message["number"], message["read"]) == (0, [0]), "not_a_party")
    kind = body["type"]
    parties = [message["author"], message["to"][0]]
    seller, customer = parties if kind in REQUIRED else reversed(parties)
    require(seller[20] == 0, "not_a_party")
    if customer[20] == 0:
        require(
            body["customer"] == customer[:20] and kind in ("application", "terms", "statement", "credit"), "not_a_party"
        )
    else:
        require(len(body["customer"]) == 32, "not_a_party")
    if kind in ("application", "move", "import") and customer[20]:
        check_fields(body, COMMON | PROOF)
        claim = encode_canonical([message["thread"], kind, body["sequence"], body["revision"], body["transfer_key"]])
        signed = signing_input("trade_account", unhex(inputs["coop"]), claim)
        check_signature(body["customer"], body["signature"], signed)
        check_signature(body["transfer_key"], body["transfer_signature"], signed)
    elif kind == "confirm":
        check_fields(body, COMMON | {"candidate": binary(20)})
    else:
        check_fields(body, COMMON | REQUIRED.get(kind, {}), OPTIONAL.get(kind, {}))
    return {"type": kind, "seller": seller[:20].hex(), "home": customer[:20].hex()}
