"""The `coopnode verify` command: check a cryptographic proof of a listing, order or vote, trusting only the co-op ID.

Needs no node or data directory, and the proof may come from any source.
"""

from __future__ import annotations

import time
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.unit_names import format_with_unit
from coopnode.node.cli import output
from coopnode.node.cli.context import json_option, with_examples
from coopnode.shop.invoices.bank_accounts import AccountNumbers

if TYPE_CHECKING:
    from coopnode.protocol.goal_rooms.testimonial import SignedTestimonial
    from coopnode.protocol.governance.offer_proof import VerifiedOffer
    from coopnode.protocol.governance.state_proofs import VerifiedState
    from coopnode.protocol.orders.order_proof import OrderProof

RESPONSE_TIMEOUT_S = 15
PROOF_PATH_PREFIX = "/api/v1/proof/"
PROOF_KINDS_BY_PATH = {"/listing/": "listing", "/members/": "member", "/policy/": "policy", "/votes/": "outcome"}
"""Maps the path prefix of a web page to its kind of proof."""


@dataclass(frozen=True, slots=True)
class VerifiedClaim:
    """What a verified proof shows, as text and as machine-readable fields.

    `is_positive` is false for a negative finding, such as that a listing does not exist.
    """

    text: str
    is_positive: bool
    fields: dict[str, Any]


@click.command()
@click.argument("source", metavar="URL|FILE")
@click.option("--coop", metavar="ID", help="The co-op ID (64 hex digits), from an invitation or a receipt.")
@json_option
@with_examples(
    "coopnode verify https://shop.example/listing/b6e3f0a1…/H-003 --coop 9f0c2a41…",
    "coopnode verify https://shop.example/policy/fee_bp --coop 9f0c2a41…",
    "coopnode verify offer.coopnode --coop 9f0c2a41…",
)
@click.pass_context
def verify(context: click.Context, source: str, coop: str | None) -> None:
    """Verify a proof without trusting the node that sent it.

    Works for listings, orders, members, testimonials, policy values and votes. URL is the address of the page on any
    node. FILE is a saved proof. Exits with code 1 if the claim does not hold.
    """
    from coopnode.protocol.encoding import decode
    from coopnode.protocol.goal_rooms import testimonial as room_testimonial
    from coopnode.protocol.governance import offer_proof as governance_offer_proof
    from coopnode.protocol.governance import state_proofs
    from coopnode.protocol.limits import MAX_MESSAGE_BYTES
    from coopnode.protocol.orders import order_proof

    coop_id = None if coop is None else _parse_coop_id(coop)
    path = _get_proof_path(source) if "://" in source else None
    data = Path(source).read_bytes() if path is None else _fetch_proof(source, path)
    value = decode(data, MAX_MESSAGE_BYTES)
    if isinstance(value, list) and len(value) == len(governance_offer_proof.OFFER_PROOF_FIELDS):
        offer_proof = governance_offer_proof.verify_offer_proof(data, coop_id)
        state_proof = offer_proof.state
        claims = [_describe_offer(offer_proof)]
    elif isinstance(value, list) and len(value) == len(order_proof.FIELDS):
        order = order_proof.verify_order_proof(data, coop_id)
        state_proof = order.state_proof
        claims = [_describe_order(order)]
    elif isinstance(value, list) and len(value) == len(room_testimonial.PROOF_FIELDS):
        testimonial, state_proof = room_testimonial.verify_testimonial_proof(data, coop_id)
        claims = [_describe_testimonial(testimonial, state_proof)]
    else:
        state_proof = state_proofs.verify_state_proof(data, coop_id)
        claims = [
            claim for key in state_proof.entries if (claim := _describe_state_entry(state_proof, key)) is not None
        ]
    if path is not None and not any(_matches_request(path, claim.fields) for claim in claims):
        raise NodeError("The node returned a proof for something other than what was requested.")
    _print_claims(state_proof, claims, is_coop_given=coop is not None)
    if not all(claim.is_positive for claim in claims):
        context.exit(1)


def _print_claims(state_proof: VerifiedState, claims: list[VerifiedClaim], *, is_coop_given: bool) -> None:
    if output.wants_json():
        serialized = [{**claim.fields, "text": claim.text, "is_positive": claim.is_positive} for claim in claims]
        source = {
            "coop": state_proof.name,
            "coop_id": state_proof.coop_id.hex(),
            "block": state_proof.slot,
            "block_time_ms": state_proof.time_ms,
        }
        output.print_json({**source, "claims": serialized})
        return
    for claim in claims:
        output.print_line(claim.text)
    output.print_line(
        f"Proof verified against block {state_proof.slot:,} of {state_proof.name}, signed "
        f"{_format_ago(state_proof.time_ms)}."
    )
    if not is_coop_given:
        output.print_line(
            "To confirm that this is the right co-op, compare its ID with one from a trusted source: "
            f"{state_proof.coop_id.hex()}"
        )
    output.print_note("A proof cannot rule out newer data. If this node may be out of date, ask another member's node.")


# Describing proofs


def _describe_offer(offer_proof: VerifiedOffer) -> VerifiedClaim:
    """Describe a listing with its price and stock, given the listing's verified proof."""
    from coopnode.common.money import format_milli, format_minor
    from coopnode.protocol.catalog import records

    def parse_record(collection: str, key: bytes, value: bytes | None) -> dict[str, Any]:
        return records.try_decode_record(collection, key, value) or {}  # an invalid record counts as absent

    key = offer_proof.sku.encode()
    member_id = offer_proof.seller.member_id.hex()
    listing = parse_record(records.LISTING, key, offer_proof.listing)
    stock = parse_record(records.STOCK, key + b"\0", offer_proof.stock)
    profile = parse_record(records.PROFILE, records.PROFILE_KEY, offer_proof.profile)
    name = profile.get("name", f"Member {member_id[:12]}")
    fields = {
        "kind": "listing",
        "name": f"{member_id}/{offer_proof.sku}",
        "updated_at_ms": offer_proof.head.signed_at_ms,
    }
    if not listing:
        return VerifiedClaim(f"{name} does not currently sell '{offer_proof.sku}'.", False, {**fields, "listing": None})
    price = "no price"
    if "price_minor" in listing:
        price = format_minor(listing["price_minor"], listing["currency"], listing.get("base_quantity", 1))
    text = f"{name} offers {listing['title']} for {price}: signed {_format_ago(offer_proof.head.signed_at_ms)}"
    if "quantity_milli" in stock:
        text += f", {format_milli(stock['quantity_milli'])} in stock {_format_ago(stock['updated_at_ms'])}"
    listing_fields = {name: value for name, value in listing.items() if name != "images"}
    text = f"{text}. {name} is a member in good standing since {output.format_time(offer_proof.seller.since_ms)}."
    return VerifiedClaim(text, True, {**fields, "listing": listing_fields, "stock": stock or None})


def _describe_order(order_proof: OrderProof) -> VerifiedClaim:
    """Describe an order and its status, given the order's verified proof."""
    from coopnode.common.money import format_minor
    from coopnode.node.catalog.unit_prices import describe_sale_unit
    from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party
    from coopnode.shop.payments.views import (
        build_payment_view,
        describe_collecting,
        get_check_instructions,
        list_signed_accounts,
        list_signed_urls,
    )

    order = order_proof.order
    seller = get_party_member_id(order.seller).hex()
    buyer = get_party_member_id(order.buyer).hex()
    label = f"{'a guest of member' if is_guest_party(order.buyer) else 'member'} {buyer[:12]}"
    total = format_minor(order.total.total_minor, order.currency) if order.currency else "no price yet"
    items = ", ".join(
        f"{format_with_unit(quantity, describe_sale_unit(line.quoted) or 'x')} {line.quoted['title']}"
        for line in order.lines
        if (quantity := order.get_billable_quantity(line))
    )
    text = (
        f"Order {order.number or order_proof.thread_id.hex()[:12]} of {label} from member {seller[:12]}: {order.status}"
    )
    signers = "the seller on behalf of the guest" if seller == buyer else "both"
    text += (
        f"; {items}; {total}. Signed by {signers}, last updated {_format_ago(order.history[-1].message.sent_at_ms)}."
    )
    accounts = list_signed_accounts(order)
    urls = list_signed_urls(order)
    reference = (order.quote or {}).get("payment_reference", "")
    details = [*(f"{account.name}, {AccountNumbers.of(account).to_text()}" for account in accounts), *urls]
    if instructions := get_check_instructions(build_payment_view(order, 0)):
        details.append(instructions)
    if collecting := describe_collecting(order, seller[:12], buyer[:12]):
        text += f" {collecting}"
    if order.is_collected:
        text += " The record of the joint payment shows where to pay."
    elif details:
        text += f" Pay only to what the seller signed: {'; '.join(details)}."
        text += f" Payment reference: {reference}." if reference else ""
    else:
        text += " The seller has signed no bank account or payment page."
    fields = {
        "kind": "order",
        "accounts": accounts,
        "payment_urls": urls,
        "payment_reference": reference,
        "name": order_proof.thread_id.hex(),
        "seller": seller,
        "buyer": buyer,
        "status": order.status.value,
    }
    return VerifiedClaim(text, True, {**fields, "number": order.number, "total_minor": order.total.total_minor})


def _describe_testimonial(testimonial: SignedTestimonial, state_proof: VerifiedState) -> VerifiedClaim:
    """Describe a buyer's testimonial, given its verified proof."""
    from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party

    buyer = get_party_member_id(testimonial.buyer)
    subject = testimonial.subject_id.hex()
    entry = state_proof.get_member(buyer)
    is_guest = is_guest_party(testimonial.buyer)
    label = f"{'A guest of member' if is_guest else 'Member'} {buyer.hex()[:12]}"
    text = f"{label} about member {subject[:12]}: '{testimonial.goal}' was {testimonial.result.value.replace('_', ' ')}"
    for name, unit, baseline, target, reached in testimonial.metrics:
        result = f"{target} agreed" if reached is None else reached
        text += f"; {name} {'' if baseline is None else f'{baseline} -> '}{result} {unit}".rstrip()
    text += f". Signed {_format_ago(testimonial.at_ms)}."
    if entry is not None and not entry.is_current:
        text += f" {buyer.hex()[:12]} is no longer in the co-op: {entry.status}."
    fields = {
        "kind": "testimonial",
        "name": f"{subject}/{testimonial.key.decode()}",
        "buyer": buyer.hex(),
        "is_guest": is_guest,
    }
    details = {
        "goal": testimonial.goal,
        "result": testimonial.result.value,
        "comment": testimonial.text,
    }
    return VerifiedClaim(text, True, {**fields, **details, "at_ms": testimonial.at_ms})


def _describe_state_entry(state_proof: VerifiedState, key: bytes) -> VerifiedClaim | None:
    """Describe the member, policy value or poll result in a verified proof. Return None if it proves something else."""
    kind, _, name = key.partition(b"/")
    if kind == b"member":
        return _describe_member(state_proof, name)
    if kind == b"policy":
        return _describe_policy_value(state_proof, name.decode())
    if kind == b"outcome":
        return _describe_outcome(state_proof, key, name.hex())
    return None


def _describe_member(state_proof: VerifiedState, member_id: bytes) -> VerifiedClaim:
    """Describe whether a member is in good standing."""
    entry = state_proof.get_member(member_id)
    label = member_id.hex()[:12]
    fields = {"kind": "member", "name": member_id.hex()}
    if entry is None:
        return VerifiedClaim(f"{label} has never been a member.", False, {**fields, "status": None})
    is_in_good_standing = entry.is_current and not entry.suspended_until_ms
    status = "suspended" if entry.is_current and not is_in_good_standing else entry.status
    since = f"since {output.format_time(entry.since_ms)}"
    text = (
        f"{label} is a member in good standing {since}."
        if is_in_good_standing
        else f"{label} is not in good standing: {status}."
    )
    return VerifiedClaim(text, is_in_good_standing, {**fields, "status": status, "since_ms": entry.since_ms})


def _describe_policy_value(state_proof: VerifiedState, name: str) -> VerifiedClaim:
    """Describe the value of one of the co-op's policy parameters, given a verified proof."""
    from coopnode.node.governance import labels as governance_labels
    from coopnode.protocol.governance.parameters import PARAMETERS

    parameter = state_proof.get_policy_entry(name)
    fields = {"kind": "policy", "name": name}
    if parameter is None and name not in PARAMETERS:
        return VerifiedClaim(f"The co-op has no policy parameter '{name}'.", False, {**fields, "value": None})
    value = PARAMETERS[name].default if parameter is None else parameter.value
    since = " (default)." if parameter is None else f", since {output.format_time(parameter.since_ms)}."
    text = f"{governance_labels.get_parameter_label(name)}: {governance_labels.format_policy_value(name, value)}{since}"
    since_ms = None if parameter is None else parameter.since_ms
    return VerifiedClaim(f"{text[:1].upper()}{text[1:]}", True, {**fields, "value": value, "since_ms": since_ms})


def _describe_outcome(state_proof: VerifiedState, key: bytes, poll: str) -> VerifiedClaim:
    """Describe the result of a poll."""
    line = state_proof.get_entry(key)
    fields = {"kind": "outcome", "name": poll}
    if line is None:
        return VerifiedClaim(f"Vote {poll[:12]} does not exist or has not ended.", False, {**fields, "result": None})
    _, result, slot, _, voters, eligible, *_ = line
    text = f"Vote {poll[:12]} ended in block {slot:,}: {result.replace('_', ' ')}. {voters:,} of {eligible:,} voted."
    return VerifiedClaim(text, True, {**fields, "result": result, "voters": voters, "eligible": eligible})


def _format_ago(time_ms: int) -> str:
    return f"{output.format_age(max(0, time.time_ns() // 1_000_000 - time_ms) // 1_000)} ago"


# Fetching proofs


def _parse_coop_id(text: str) -> bytes:
    try:
        coop_id = bytes.fromhex(text)
    except ValueError:
        coop_id = b""
    if len(coop_id) != 32:
        raise InvalidInputError("A co-op ID must have 64 hex digits.")
    return coop_id


def _get_proof_path(url: str) -> str:
    """Return the API path of the proof for a page URL. Raises InvalidInputError."""
    path = "/" + url.partition("://")[2].partition("#")[0].partition("/")[2]
    if path.startswith(PROOF_PATH_PREFIX):
        return path
    for prefix, kind in PROOF_KINDS_BY_PATH.items():
        if path.startswith(prefix) and path != prefix:
            return f"{PROOF_PATH_PREFIX}{kind}/{path.removeprefix(prefix)}"
    raise InvalidInputError("Enter the URL of a listing, member, policy or vote page, as shown in the browser.")


def _matches_request(path: str, fields: dict[str, Any]) -> bool:
    """Return whether a proof is about the object, such as a listing, that the API *path* asked for."""
    from urllib.parse import parse_qs, unquote, urlsplit

    parts = urlsplit(path)
    sku = parse_qs(parts.query).get("sku", [""])[0]
    kind, _, name = unquote(parts.path.removeprefix(PROOF_PATH_PREFIX)).partition("/")
    name = f"{name}{sku}" if kind == "listing" and name.endswith("/") else name
    return (kind, name.lower()) == (fields["kind"], fields["name"].lower())


def _fetch_proof(url: str, path: str) -> bytes:
    """Download a proof, with a size limit and without following redirects."""
    import http.client

    from coopnode.protocol.limits import MAX_MESSAGE_BYTES

    scheme, _, rest = url.partition("://")
    if scheme not in ("http", "https"):
        raise InvalidInputError("The URL must start with http:// or https://.")
    connection_class = http.client.HTTPSConnection if scheme == "https" else http.client.HTTPConnection
    try:
        with closing(connection_class(rest.partition("/")[0], timeout=RESPONSE_TIMEOUT_S)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            data: bytes = response.read(MAX_MESSAGE_BYTES + 1)
    except (OSError, http.client.HTTPException, ValueError) as error:
        raise NodeError(
            "Cannot fetch a proof from {url}: {reason}.", url=url, reason=str(error) or type(error).__name__
        ) from error
    if response.status != 200:
        raise NodeError(
            "Cannot fetch a proof from {url}: HTTP status {http_status}.", url=url, http_status=response.status
        )
    return data
