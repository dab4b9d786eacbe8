"""Reference for campaigns and advertisements (protocol/spec/catalog.md, section 1.15)."""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import date
from typing import Any

from tests.conformance.reference.encoding import (
    RejectionError,
    Validator,
    VectorInput,
    VectorOutput,
    binary,
    check_fields,
    decode_lenient,
    nil_or,
    one_of,
    require,
    sha256,
    tuple_of,
    unhex,
)


def matching(pattern: str) -> Validator:
    return lambda value: require(type(value) is str and bool(re.fullmatch(pattern, value, re.DOTALL)), "out_of_range")


def check_day(value: Any) -> None:
    matching("[0-9]{4}-[0-9]{2}-[0-9]{2}")(value)
    try:
        date.fromisoformat(value)
    except ValueError:
        raise RejectionError("out_of_range") from None


BYTES = binary(0, 16_384)
COMMON = {
    "kind": one_of("campaign", "advertisement"),
    "title": matching(".{1,100}"),
    "first_day": check_day,
    "last_day": check_day,
    "image": nil_or(tuple_of(binary(20), binary(32))),
}
CAMPAIGN = {"text": matching(".{0,3000}"), "code_prefix": matching("[A-Z0-9]{1,20}")}
ADVERTISEMENT = {
    "sponsor": matching(".{1,200}"),
    "url": matching("https?://(?=[A-Za-z0-9.:-]+(?:[/?#]|$))[A-Za-z0-9][!-~]{0,400}"),
    "contribution": binary(8),
}


def read_map(data: bytes, required: dict[str, Validator], **optional: Validator) -> Any:
    value, _reader = decode_lenient(data)
    check_fields(value, required, optional, allow_unknown=True)
    return value


def compute_id(data: bytes) -> str:
    return sha256(data).hex()[:32]


def read_record(key: str, value: bytes) -> Any:
    record = read_map(value, {"content": BYTES}, discount_key=BYTES)
    require(key == compute_id(record["content"]), "out_of_range")
    if read_map(record["content"], COMMON)["kind"] == "campaign":
        read_map(record["content"], CAMPAIGN)
    else:
        read_map(record["content"], ADVERTISEMENT)
    return record


def write_approval(key: str, content: Any) -> str:
    values = [("Title", content["title"]), ("From", content["first_day"]), ("Until", content["last_day"])]
    if content["kind"] == "campaign":
        values += [("Code prefix", content["code_prefix"]), ("Text", content["text"])]
    else:
        values += [("Sponsor", content["sponsor"]), ("Contribution", content["contribution"].hex())]
        values += [("Link", content["url"])]
    values += [("Image", content["image"] and content["image"][1].hex())]
    replaced = [0x60, *range(0x20), *range(0x7F, 0xA0), *range(0x2028, 0x202F), *range(0x2066, 0x206A)]
    spaces = dict.fromkeys(replaced, " ")
    lines = "".join(f"\n{label}: `{value.translate(spaces)}`" for label, value in values if value)
    return f"Show the promotion {key} on every site.\n{lines}"


def describe(key: str, copies: dict[bytes, Any]) -> VectorOutput:
    content = read_map(next(iter(copies.values()))["content"], COMMON)
    campaign = {}
    if content["kind"] == "campaign":
        ending = key[:4].translate(str.maketrans("0123456789abcdef", "BCDFGHJKMNPRSTXZ"))
        campaign = {"text": content["text"], "code": f"{content['code_prefix']}-{ending}"}
    return {
        "title": content["title"],
        "approval": write_approval(key, content),
        "days": [content["first_day"], content["last_day"]],
        "image": content["image"] and content["image"][1].hex(),
        "publishers": {member.hex(): record.get("discount_key", b"").hex() for member, record in copies.items()},
        **campaign,
    }


def op_promotions(inputs: VectorInput) -> VectorOutput:
    by_id: dict[str, dict[bytes, Any]] = {}
    for member, key, value in inputs["records"]:
        with suppress(RejectionError):
            record = read_record(key, unhex(value))
            by_id.setdefault(key, {})[unhex(member)] = record
    return {"promotions": {key: describe(key, copies) for key, copies in by_id.items()}}


def op_promotion_decision(inputs: VectorInput) -> VectorOutput:
    verb, _, rest = inputs["text"].split("\n")[0].rstrip().partition(" the promotion ")
    key, _, ending = rest.partition(" ")
    if verb not in ("Show", "Stop showing") or not re.fullmatch("[0-9a-f]{32}", key) or ending != "on every site.":
        return {"decision": None}
    return {"decision": [key, verb == "Show"]}
