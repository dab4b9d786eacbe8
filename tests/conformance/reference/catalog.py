"""Reference for records, tries, proofs and heads (protocol/spec/core.md §8 and catalog.md)."""

from __future__ import annotations

from typing import Any

from tests.conformance.reference.encoding import (
    MAX_UINT64,
    ZERO_HASH,
    RejectionError,
    Validator,
    VectorInput,
    VectorOutput,
    array_of,
    binary,
    boolean,
    check_fields,
    check_map,
    decimal,
    decode_canonical,
    decode_lenient,
    encode_canonical,
    format_diagnostic,
    has_control_chars,
    inflate,
    integer,
    nil_or,
    one_of,
    require,
    sha256,
    split_signed,
    text_field,
    tuple_of,
    unhex,
)
from tests.conformance.reference.identity import KEY, LONG_TEXT, MEMBER, MS, identity_from_input

# Records

SPACES = " \u00a0\u1680\u2028\u2029\u202f\u205f\u3000" + "".join(map(chr, range(0x2000, 0x200B)))


def check_alphabet(value: Any, alphabet: str, low: int, high: int) -> None:
    require(type(value) is str and low <= len(value) <= high and set(value) <= set(alphabet), "wrong_shape")


UPPER = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
DIGITS = "0123456789"
URL = text_field(1, 500, ("https://", "http://"))
SHORT_TEXT = text_field(1, 100)
ALLERGEN_NAMES = (
    "gluten crustaceans eggs fish peanuts soybeans milk nuts celery mustard sesame sulphites lupin molluscs"
)
ALLERGENS = array_of(1, 14, one_of(*ALLERGEN_NAMES.split()))


def check_gtin(value: Any) -> None:
    check_alphabet(value, DIGITS, 8, 14)
    require(len(value) in (8, 12, 13, 14), "out_of_range")
    total = int(value[-1]) + sum(int(digit) * (3, 1)[i % 2] for i, digit in enumerate(value[-2::-1]))
    require(total % 10 == 0, "out_of_range")


def check_attributes(value: Any) -> None:
    check_map(value)
    require(len(value) <= 32, "out_of_range")
    for key, item in value.items():
        text_field(1, 100)(key)
        text_field(0, 500)(item)


def check_price_tiers(value: Any) -> None:
    array_of(1, 16, pair_of(integer(2, 10**9), integer(0, 10**15)))(value)
    quantities = [tier[0] for tier in value]
    require(quantities == sorted(set(quantities)), "out_of_range")


def pair_of(first: Validator, second: Validator) -> Validator:
    def check(value: Any) -> None:
        require(type(value) is list and len(value) == 2, "wrong_shape")
        first(value[0])
        second(value[1])

    return check


def check_section_item(value: Any) -> None:
    require(type(value) is list and len(value) == 4, "wrong_shape")
    checks = (binary(20), text_field(1, 64), integer(1, 10**9), text_field(0, 500, multiline=True))
    for check, element in zip(checks, value, strict=True):
        check(element)


RECORD_SCHEMAS: dict[str, tuple[dict[str, Validator], dict[str, Validator]]] = {
    "listing": (
        {"title": text_field(1, 500)},
        {
            "attributes": check_attributes,
            "allergens": ALLERGENS,
            "allergen_traces": ALLERGENS,
            "ingredients": text_field(1, 2000, multiline=True),
            "manufacturer": text_field(1, 500, multiline=True),
            "responsible_person": text_field(1, 500, multiline=True),
            "safety_information": text_field(1, 2000, multiline=True),
            "brand": SHORT_TEXT,
            "mpn": SHORT_TEXT,
            "category": array_of(1, 8, SHORT_TEXT),
            "currency": lambda value: check_alphabet(value, UPPER, 3, 3),
            "gtin": check_gtin,
            "language": text_field(2, 35),
            "min_quantity": integer(1, 10**9),
            "pack_milli": integer(1, 10**15),
            "image_alts": array_of(1, 32, text_field(0, 500)),
            "image_urls": array_of(1, 16, URL),
            "images": array_of(1, 16, KEY),
            "price_minor": integer(0, 10**15),
            "price_tiers": check_price_tiers,
            "tags": array_of(1, 32, SHORT_TEXT),
            "base_quantity": integer(1, 10**9),
            "deposit_minor": integer(0, 10**15),
            "before_sale": array_of(1, 17, pair_of(integer(1, 10**9), integer(0, 10**15))),
            "regular_price_minor": integer(0, 10**15),
            "exemption_reason": text_field(1, 500),
            "quantity_step": decimal(1, 10**9, 3),
            "tax_bp": decimal(0, 10000, 2),
            "tax_category": one_of("E", "O"),
            "tax_class": text_field(1, 40),
            "weight_tolerance_bp": integer(0, 10000),
            "fulfillment": one_of("digital", "service"),
            "tax_included": boolean,
            "text": LONG_TEXT,
            "unit": lambda value: check_alphabet(value, UPPER + DIGITS, 2, 3),
            "url": URL,
            "variant_of": text_field(1, 64),
            "weight_g": integer(0, 10**9),
        },
    ),
    "category": (dict.fromkeys(("category", "maps_to"), array_of(1, 8, text_field(1, 100))), {}),
    "legal": ({"text": text_field(1, 16000, multiline=True)}, {}),
    "stock": ({"updated_at_ms": MS}, {"quantity_milli": integer(0, 10**15), "available": boolean}),
    "profile": (
        {"name": text_field(1, 120)},
        {
            "address": text_field(1, 500, multiline=True),
            "color": integer(0, 2**24 - 1),
            "country": text_field(2, 2),
            "cover": KEY,
            "email": text_field(1, 500),
            "languages": array_of(1, 16, text_field(2, 35)),
            "logo": KEY,
            "opening_hours": text_field(1, 500),
            "phone": text_field(1, 40),
            "place": lambda value: check_fields(
                value, {"lat_e7": integer(-900000000, 900000000), "lon_e7": integer(-1800000000, 1800000000)}
            ),
            "text": LONG_TEXT,
            "url": URL,
        },
    ),
    "page": ({"name": text_field(1, 120), "text": LONG_TEXT}, {}),
    "storefront": (
        {"name": text_field(1, 120)},
        {
            "color": integer(0, 2**24 - 1),
            "domain": text_field(1, 253),
            "embed_origins": array_of(1, 16, text_field(1, 300)),
            "logo": KEY,
            "text": LONG_TEXT,
        },
    ),
    "section": (
        {"name": text_field(1, 120)},
        {
            "relation": lambda value: require(value in ("accessory", "alternative"), "out_of_range"),
            "items": array_of(1, 64, check_section_item),
            "related_listing": pair_of(binary(20), text_field(1, 64)),
            "position": integer(0, 10**6),
            "text": LONG_TEXT,
            "is_bundle": boolean,
        },
    ),
    "policy": (
        {"kind": text_field(1, 40)},
        {
            "category": array_of(1, 8, SHORT_TEXT),
            "commission_bp": integer(0, 10**4),
            "members": array_of(1, 256, binary(20)),
            "skus": array_of(1, 128, text_field(1, 64)),
            "tag": SHORT_TEXT,
            "until_ms": MS,
            "countries": array_of(1, 250, text_field(2, 2)),
            "currency": lambda value: check_alphabet(value, UPPER, 3, 3),
            "days": pair_of(integer(0, 365), integer(0, 365)),
            "fee_minor": integer(0, 10**15),
            "free_from_minor": integer(0, 10**15),
            "max_weight_g": integer(1, 10**9),
            "due_days": integer(0, 365),
            "members_only": boolean,
            "method": text_field(1, 40),
            "per_km_minor": integer(0, 10**15),
            "per_stop_minor": integer(0, 10**15),
            "postcode": text_field(1, 16),
            "region": lambda value: check_alphabet(value, UPPER + DIGITS, 1, 3),
            "tax_bp": decimal(0, 10000, 2),
            "tax_class": text_field(1, 40),
            "tax_included": boolean,
            "weight_rates": array_of(1, 32, pair_of(integer(1, 10**9), integer(0, 10**15))),
            "minimum_minor": integer(0, 10**15),
            "name": text_field(1, 120),
            "postcodes": array_of(1, 256, text_field(1, 16)),
            "within_m": integer(1, 21_000_000),
        },
    ),
    "rfq": (
        {"title": text_field(1, 500), "updated_at_ms": integer(0, 2**53)},
        {
            "budget_minor": integer(0, 10**15),
            "currency": lambda value: check_alphabet(value, UPPER, 3, 3),
            "kind": lambda value: require(value in ("help", "offer"), "out_of_range"),
            "purpose": LONG_TEXT,
            "quantity_milli": integer(1, 10**15),
            "text": LONG_TEXT,
            "unit": lambda value: check_alphabet(value, UPPER + DIGITS, 2, 3),
            "until_ms": integer(0, 2**53),
            "location": text_field(1, 200),
        },
    ),
}


def check_collection(name: str) -> None:
    lower = UPPER.lower()
    require(1 <= len(name) <= 32 and name[0] in lower and set(name) <= set(lower + DIGITS + "-"), "record_key")


def parse_record(collection: str, key: bytes, data: bytes) -> dict[str, Any]:
    require(1 <= len(key) <= 96, "record_key")
    if collection in ("listing", "stock"):
        sku, separator, location_bytes = key.partition(b"\x00")
        require(bool(separator) == (collection == "stock"), "record_key")
        try:
            sku_text = sku.decode()
            location = location_bytes.decode()
        except UnicodeDecodeError:
            raise RejectionError("record_key") from None
        require(
            1 <= len(sku) <= 64 and not has_control_chars(sku_text) and sku_text == sku_text.strip(SPACES), "record_key"
        )
        require(len(location_bytes) <= 31 and not has_control_chars(location), "record_key")
    require(collection != "profile" or key == b"self", "record_key")
    value = decode_canonical(data, 16384)
    try:
        required, optional = RECORD_SCHEMAS.get(collection, ({}, {}))
        check_fields(value, required, optional, allow_unknown=True)
    except RejectionError:
        raise RejectionError("record_value") from None
    if collection == "listing":
        require(("price_minor" in value) == ("currency" in value), "record_value")
        require("price_tiers" not in value or "price_minor" in value, "record_value")
    if collection == "policy":
        money = {"fee_minor", "free_from_minor", "minimum_minor", "per_km_minor", "per_stop_minor"} & set(value)
        require(not money or "currency" in value, "record_value")
    if collection == "section":
        require(("relation" in value) == ("related_listing" in value), "record_value")
    if collection == "rfq":
        require(("budget_minor" in value) == ("currency" in value), "record_value")
    if collection == "stock":
        require(("quantity_milli" in value) != ("available" in value), "record_value")
    fields: dict[str, Any] = value
    return fields


# Trie

Summary = tuple[int, int, bytes]
Pairs = list[tuple[bytes, bytes]]


def encode_entry(key: bytes, value: bytes) -> bytes:
    return sha256(key) + sha256(value) + (len(key) + len(value)).to_bytes(4, "big")


def leaf_size(entries: list[bytes]) -> int:
    return sum(int.from_bytes(element[64:], "big") for element in entries)


def pair_hash(left: bytes, right: bytes) -> bytes:
    return ZERO_HASH if left == right == ZERO_HASH else sha256(b"\x03" + left + right)


def top_hash(count: int, size: int, left: bytes, right: bytes) -> bytes:
    return sha256(b"\x02" + count.to_bytes(8, "big") + size.to_bytes(8, "big") + left + right)


def node_hash(count: int, size: int, children: list[bytes]) -> bytes:
    while len(children) > 2:
        children = [pair_hash(children[i], children[i + 1]) for i in range(0, len(children), 2)]
    return top_hash(count, size, children[0], children[1])


def summarize_subtree(entries: list[bytes], depth: int = 0) -> Summary:
    """Return (count, size, hash) of the subtree whose prefix has *depth* hex digits."""
    size = leaf_size(entries)
    if not entries:
        return 0, 0, ZERO_HASH
    if len(entries) <= 16:
        return len(entries), size, sha256(b"\x01" + b"".join(sorted(entries)))
    children = [
        summarize_subtree([element for element in entries if element.hex()[depth] == digit], depth + 1)
        for digit in "0123456789abcdef"
    ]
    return len(entries), size, node_hash(len(entries), size, [child[2] for child in children])


def summarize_trie(pairs: Pairs) -> Summary:
    return summarize_subtree([encode_entry(key, value) for key, value in pairs])


def state_body(collections: dict[str, Summary]) -> bytes:
    return encode_canonical([[name, *collections[name]] for name in sorted(collections) if collections[name][0]])


def summarize_chunk(data: bytes, prefix: str) -> Summary:
    raw = inflate(data, 2**20 + 8 * 1024)
    flat, _ = decode_lenient(raw)
    require(type(flat) is list and len(flat) % 2 == 0 and len(flat) <= 2048, "wrong_shape")
    require(all(type(element) is bytes for element in flat), "wrong_shape")
    keys = flat[::2]
    values = flat[1::2]
    require(all(1 <= len(key) <= 96 for key in keys), "record_key")
    require(all(len(value) <= 16384 for value in values), "too_large")
    hashes = [sha256(key) for key in keys]
    require(hashes == sorted(set(hashes)), "chunk_mismatch")
    require(all(element.hex().startswith(prefix) for element in hashes), "chunk_mismatch")
    return summarize_subtree([encode_entry(key, value) for key, value in zip(keys, values, strict=True)], len(prefix))


def summarize_deltas(bodies: dict[str, bytes]) -> tuple[bytes, int, int]:
    """Validate encoded deltas and return (root hash, count, size in bytes)."""
    rows: list[list[Any]] = []
    total = 0
    require(sum(map(len, bodies.values())) <= 2**20, "too_large")
    for name in sorted(bodies):
        check_collection(name)
        flat, reader = decode_lenient(bodies[name])
        require(type(flat) is list and len(flat) % 2 == 0 and bool(flat), "wrong_shape")
        keys = flat[::2]
        values = flat[1::2]
        require(all(type(key) is bytes for key in keys), "wrong_shape")
        require(all(value is None or type(value) is bytes for value in values), "wrong_shape")
        require(all(1 <= len(key) <= 96 for key in keys), "record_key")
        require(keys == sorted(set(keys)) and not reader.is_noncanonical, "not_canonical")
        require(all(value is None or len(value) <= 16384 for value in values), "too_large")
        rows.append([name, len(keys), sha256(bodies[name])])
        total += len(keys)
    require(total <= 1000, "too_large")
    return sha256(b"\x05" + encode_canonical(rows)), total, sum(map(len, bodies.values()))


COUNT = integer(0, MAX_UINT64)
PROOF = tuple_of(
    integer(1, 1),
    array_of(0, 32, tuple_of(text_field(1, 32), integer(1, MAX_UINT64), COUNT, KEY)),
    array_of(0, 64, tuple_of(COUNT, COUNT, array_of(4, 4, KEY))),
    binary(0, 1088),
)


def verify_proof(data: bytes, root: bytes, collection: str, key: bytes) -> bytes | None:
    """Verify a proof and return the proved entry, or None for a proof of absence."""
    value = decode_canonical(data, 8192)
    PROOF(value)
    _, rows, levels, leaf = value
    names = [element[0] for element in rows]
    require(names == sorted(set(names)) and sha256(b"\x04" + encode_canonical(rows)) == root, "proof_mismatch")
    summary, proved_entry = fold_proof_path(levels, leaf, key)
    expected = next((element[1:] for element in rows if element[0] == collection), [0, 0, ZERO_HASH])
    require(summary == expected, "proof_mismatch")
    return proved_entry


def fold_proof_path(levels: list[Any], leaf: bytes, key: bytes) -> tuple[list[Any], bytes | None]:
    """Return the root's [count, size, hash] implied by a proof path, and the key's entry in the leaf."""
    reason = "proof_mismatch"
    require(len(leaf) % 68 == 0 and len(leaf) <= 16 * 68, reason)
    entries = [leaf[i : i + 68] for i in range(0, len(leaf), 68)]
    hashes = [element[:32] for element in entries]
    path = sha256(key).hex()
    require(hashes == sorted(set(hashes)), reason)
    require(all(element.hex()[: len(levels)] == path[: len(levels)] for element in hashes), reason)
    count = len(entries)
    size = leaf_size(entries)
    digest = sha256(b"\x01" + leaf) if entries else ZERO_HASH
    for digit, (parent_count, parent_size, siblings) in reversed(list(zip(path, levels, strict=False))):
        require(parent_count > 16 and parent_count >= count and parent_size >= size, reason)
        count = parent_count
        size = parent_size
        position = int(digit, 16)
        for sibling in siblings[:3]:
            digest = pair_hash(sibling, digest) if position % 2 else pair_hash(digest, sibling)
            position //= 2
        left, right = (siblings[3], digest) if position else (digest, siblings[3])
        digest = top_hash(count, size, left, right)
    return [count, size, digest], next((element for element in entries if element[:32] == sha256(key)), None)


PROVED_RECORDS = tuple_of(
    integer(1, 1),
    COUNT,
    array_of(0, 256, binary(65, 576)),
    array_of(
        0, 256, tuple_of(integer(0, 255), text_field(1, 32), binary(1, 96), nil_or(binary(0, 16384)), binary(1, 8192))
    ),
)


def verify_proved_records(data: bytes) -> list[list[Any]]:
    """Verify each row of a response. Return [member, collection, key, whether the record exists] per row."""
    value = decode_canonical(data, 2**20)
    PROVED_RECORDS(value)
    heads = [parse_head(element) for element in value[2]]
    rows = []
    for head_index, collection, key, record, path in value[3]:
        require(head_index < len(heads), "out_of_range")
        proved_entry = verify_proof(path, heads[head_index]["root"], collection, key)
        require(proved_entry == (None if record is None else encode_entry(key, record)), "proof_mismatch")
        rows.append([heads[head_index]["member"].hex(), collection, key.hex(), record is not None])
    return rows


# Heads

HEAD = tuple_of(
    integer(1, 1),
    MEMBER,
    integer(0, 15),
    integer(0, 2**48),
    COUNT,
    binary(8),
    KEY,
    KEY,
    COUNT,
    COUNT,
    COUNT,
    KEY,
    integer(0, 1000),
    integer(0, 2**20),
    integer(0, 0),
)


def parse_head(data: bytes) -> dict[str, Any]:
    _, body = split_signed(data, 512)
    value = decode_canonical(body, 512)
    if type(value) is list and value and type(value[0]) is int:
        require(value[0] == 1, "wrong_version")
    HEAD(value)
    require((value[10] == 0) == (value[12] == 0) and value[10] < value[4], "out_of_range")
    require(value[12] > 0 or (value[11] == ZERO_HASH and value[13] == 0), "out_of_range")
    names = (
        "v member stream epoch rev instance prev root records bytes since delta_root delta_op_count delta_bytes flags"
    )
    return {**dict(zip(names.split(), value, strict=True)), "id": sha256(body), "data": data}


def decode_pairs(records: list[list[str]]) -> Pairs:
    return [(unhex(key), unhex(value)) for key, value in records]


def summary_to_json(summary: Summary) -> VectorOutput:
    return {"count": summary[0], "size": summary[1], "hash": summary[2].hex()}


def op_record(inputs: VectorInput) -> VectorOutput:
    check_collection(inputs["collection"])
    return {
        "value": format_diagnostic(parse_record(inputs["collection"], unhex(inputs["key"]), unhex(inputs["value"])))
    }


def op_trie(inputs: VectorInput) -> VectorOutput:
    return summary_to_json(summarize_trie(decode_pairs(inputs["records"])))


def op_state(inputs: VectorInput) -> VectorOutput:
    body = state_body({name: summarize_trie(decode_pairs(records)) for name, records in inputs["collections"].items()})
    return {"body": body.hex(), "root": sha256(b"\x04" + body).hex()}


def op_chunk(inputs: VectorInput) -> VectorOutput:
    summary = summarize_chunk(unhex(inputs["data"]), inputs["prefix"])
    require(inputs.get("expected") in (None, summary[2].hex()), "chunk_mismatch")
    return summary_to_json(summary)


def op_delta(inputs: VectorInput) -> VectorOutput:
    root, count, size = summarize_deltas({name: unhex(body) for name, body in inputs["bodies"].items()})
    if "head" in inputs:
        parsed_head = parse_head(unhex(inputs["head"]))
        require(
            (root, count, size)
            == (parsed_head["delta_root"], parsed_head["delta_op_count"], parsed_head["delta_bytes"]),
            "delta_mismatch",
        )
    return {"root": root.hex(), "count": count, "size": size}


def op_proof(inputs: VectorInput) -> VectorOutput:
    key = unhex(inputs["key"])
    proved_entry = verify_proof(
        unhex(inputs["proof"]), parse_head(unhex(inputs["head"]))["root"], inputs["collection"], key
    )
    if "value" in inputs:
        require(proved_entry == encode_entry(key, unhex(inputs["value"])), "proof_mismatch")
    return {"entry": proved_entry.hex() if proved_entry else None}


def op_record_bundle(inputs: VectorInput) -> VectorOutput:
    return {"rows": verify_proved_records(unhex(inputs["data"]))}


def op_head_decode(inputs: VectorInput) -> VectorOutput:
    parsed_head = parse_head(unhex(inputs["data"]))
    return {
        "id": parsed_head["id"].hex(),
        "epoch": parsed_head["epoch"],
        "rev": parsed_head["rev"],
        "root": parsed_head["root"].hex(),
    }


def op_head_verify(inputs: VectorInput) -> VectorOutput:
    parsed_head = parse_head(unhex(inputs["data"]))
    identity_from_input(inputs).verify("head", unhex(inputs["coop"]), parsed_head["epoch"], parsed_head["data"])
    return {}


def op_head_supersedes(inputs: VectorInput) -> VectorOutput:
    new = parse_head(unhex(inputs["new"]))
    current = parse_head(unhex(inputs["current"]))
    new_version = (new["epoch"], new["rev"])
    current_version = (current["epoch"], current["rev"])
    require(new_version != current_version or new["id"] == current["id"], "equivocation")
    require(new_version > current_version, "stale")
    return {}


def op_head_tie(inputs: VectorInput) -> VectorOutput:
    return {"winner": min(parse_head(unhex(inputs["one"]))["id"], parse_head(unhex(inputs["other"]))["id"]).hex()}


def op_head_time(inputs: VectorInput) -> VectorOutput:
    require(parse_head(unhex(inputs["data"]))["rev"] // 1000 - inputs["now_ms"] <= 300000, "future")
    return {}
