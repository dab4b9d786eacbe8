"""The checkout form: the customer's details, and the orders that the buyer has reviewed.

The form carries the items and totals that the buyer saw, and fingerprints of the goods, terms and legal texts. They are
compared with the current ones before anything is ordered.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from hashlib import sha256
from typing import Any

import msgspec
from msgspec.structs import asdict, replace

from coopnode.common.email_addresses import normalize_email
from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.i18n import Message, format_day
from coopnode.common.money import format_money
from coopnode.common.unit_names import format_with_unit
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.protocol.limits import MAX_NAME_BYTES
from coopnode.shop.cart.models import StorefrontReferral
from coopnode.shop.cart.schemas import (
    ConsolidatedDeliverySchema,
    MoneyInput,
    PickupStopInput,
    SellerCartSchema,
    SellerOrderInput,
    StorefrontRefInput,
)
from coopnode.shop.invoices import tax_ids
from coopnode.shop.legal.schemas import LegalText
from coopnode.shop.orders import addresses, schemas
from coopnode.shop.orders.customers import MIN_PHONE_DIGITS
from coopnode.shop.payments.schemas import JointPaymentOfferSchema
from coopnode.shop.payments.status import JOINT_PREFIX
from coopnode.shop.shipping.schemas import DeliveryDaysSchema, ShippingOptionSchema
from coopnode.shop.site.admin.forms import FormErrors

CONTACT_FIELDS = ("name", "email", "phone", "vat_id", "peppol")
INVALID_FORM = Message("The form was invalid and nothing was ordered. Open your cart and try again.")
_MISSING_FIELD_ERRORS = {
    "street": Message("Enter your street and house number."),
    "postcode": Message("Enter your postal code."),
    "city": Message("Enter your city."),
    "country": Message("Choose your country."),
}


class ContractPartner(msgspec.Struct, frozen=True):
    """A seller as the checkout names them."""

    name: str
    address: str
    texts: Sequence[LegalText]
    """Their legal texts in the buyer's language."""
    absence: str
    """A `SellerAbsence` value if they are away, and otherwise empty."""
    follows_eu_law: bool

    @property
    def legal_version(self) -> str:
        """A value that changes with any of the texts."""
        return ".".join(text.digest[:16] for text in self.texts)


@dataclass(frozen=True, slots=True)
class CheckoutReview:
    """What the buyer would order now."""

    seller_carts: Sequence[SellerCartSchema]
    """All parts of the cart, including those of which nothing can be ordered."""
    route: ConsolidatedDeliverySchema | None
    """The chosen service in which one member collects all goods and delivers them together."""
    totals: Sequence[PriceSchema]
    partners: Mapping[str, ContractPartner]
    """By member ID in hex."""
    referrals: Mapping[bytes, StorefrontReferral]
    dates: Mapping[str, str] = field(default_factory=dict)
    """The delivery or pickup day that the buyer chose, by member ID in hex, or "route" for the combined delivery."""
    joint_payment: JointPaymentOfferSchema | None = None

    @property
    def joint_sellers(self) -> str:
        """A value that changes with the sellers whom the joint payment covers."""
        return ".".join(self.joint_payment.sellers) if self.joint_payment else ""

    def get_payment_method(self, form: Mapping[str, str], index: int, order: SellerOrderInput) -> str:
        """Return the name of the method that a form chooses for one of `build_orders`."""
        offer = self.joint_payment
        if (
            offer
            and order.max_total
            and form.get("joint_payment")
            and offer.covers(order.member, order.max_total.currency)
        ):
            return (JOINT_PREFIX + form["joint_payment"])[:MAX_NAME_BYTES]
        return form.get(f"payment_method{index}", "")[:MAX_NAME_BYTES]

    @property
    def orderable(self) -> list[SellerCartSchema]:
        """The parts of the cart that become orders."""
        return [part for part in self.seller_carts if part.total or part.needs_quote]

    @property
    def needs_address(self) -> bool:
        """Whether anything is delivered to the buyer, or is taxed at their address."""
        return any(self.is_delivered(part) or "country" in part.tax_depends_on for part in self.orderable)

    @staticmethod
    def is_delivered(part: SellerCartSchema) -> bool:
        """Return whether one seller's part of the cart is delivered rather than picked up."""
        methods = part.shipping_methods
        return bool(part.collector or (methods and methods[part.selected_method].kind not in ("pickup", "none")))

    @staticmethod
    def get_fixed_days(part: SellerCartSchema) -> DeliveryDaysSchema | None:
        """Return the days among which the buyer must choose for one seller, unless a carrier collects the goods."""
        methods = part.shipping_methods
        return methods[part.selected_method].delivery_days if methods and not part.collector else None

    @property
    def route_date(self) -> str:
        """The day chosen for the combined delivery if it is available, or else ""."""
        days = self.route.delivery_days if self.route else None
        chosen = self.dates.get("route", "")
        return chosen if days is not None and chosen in days.dates else ""

    def get_date(self, part: SellerCartSchema) -> str:
        """Return the day chosen for one seller if it is available, or else ""."""
        if part.collector and (pickup := part.shipping_methods[part.selected_method].delivery_days):
            # The carrier collects as late as possible, so that the goods are fresh.
            return max((day for day in pickup.dates if day <= self.route_date), default="")
        if part.collector:
            return self.route_date
        days = self.get_fixed_days(part)
        chosen = self.dates.get(part.member, "")
        return chosen if days is not None and chosen in days.dates else ""

    def build_orders(self) -> list[SellerOrderInput]:
        """Return one order per seller, limited to its current total, and last the one for the combined delivery."""
        orders = [
            _build_order(part, self.referrals.get(bytes.fromhex(part.member)), self.get_date(part))
            for part in self.orderable
        ]
        if (route := self.route) is not None:
            stops = tuple(PickupStopInput(member=stop.member, weight_g=stop.weight_g) for stop in route.stops)
            orders.append(
                SellerOrderInput(
                    member=route.member,
                    items=(schemas.OrderItemInput(sku=route.name, quantity=1),),
                    max_total=MoneyInput(minor=route.cost.minor, currency=route.cost.currency),
                    shipping_method=route.name,
                    stops=stops,
                    delivery_date=self.route_date,
                )
            )
        return orders

    def build_hidden_fields(self) -> dict[str, str]:
        """Return the form fields that record what the buyer is shown."""
        versions = {f"legal_{member}": partner.legal_version for member, partner in self.partners.items()}
        orders = [replace(order, goods=()) for order in self.build_orders()]  # Fingerprints keep the form small.
        terms = (_fingerprint_terms(part, method) for part in self.orderable for method in part.shipping_methods)
        return {"orders": msgspec.json.encode(orders).decode(), "seen_terms": " ".join(terms), **versions}

    @property
    def titles_by_fingerprint(self) -> dict[str, str]:
        """The cart's products. A fingerprint changes with what the product is, whatever the buyer enters."""
        return {_fingerprint(part.member, goods): goods.title for part in self.seller_carts for goods in part.goods}

    def has_seen_terms(self, form: Mapping[str, str], order: SellerOrderInput) -> bool:
        """Return whether the form has offered one seller's prices and terms, with the shipping method now chosen."""
        return all(
            _fingerprint_terms(part, part.shipping_methods[part.selected_method]) in form.get("seen_terms", "")
            for part in self.orderable
            if _get_order_key(order) == (part.member, part.currency, False) and part.shipping_methods
        )


def parse_orders(form: Mapping[str, str]) -> tuple[SellerOrderInput, ...]:
    """Return the orders that the buyer saw. Raises InvalidInputError."""
    try:
        return msgspec.json.decode(form.get("orders", ""), type=tuple[SellerOrderInput, ...])
    except (msgspec.DecodeError, RecursionError):
        raise InvalidInputError(INVALID_FORM) from None


def list_changes(
    review: CheckoutReview, form: Mapping[str, str], methods: Mapping[bytes, str], *, compare_totals: bool
) -> list[Message]:
    """Return what the buyer has to review again before ordering.

    *methods* are the shipping methods that the buyer chose, by seller. Raises InvalidInputError.
    """
    seen = parse_orders(form)
    current = review.build_orders()
    changes = list(_describe_item_changes(review, seen))
    if not changes and [(row.member, row.items) for row in seen] != [(row.member, row.items) for row in current]:
        changes.append(Message("Your cart has changed."))
    changes += _describe_changed_goods(review, form)
    seen_by_key = {_get_order_key(order): order for order in seen}
    for order in current:
        partner = review.partners[order.member]
        before = seen_by_key.get(_get_order_key(order))
        if before is None:
            continue
        chosen = methods.get(bytes.fromhex(order.member), before.shipping_method)
        if order.collector != before.collector or (
            not (order.collector or order.stops) and order.shipping_method != chosen
        ):
            changes.append(_describe_missing_method(review, order.member, partner.name, chosen))
        if compare_totals and (change := _describe_new_terms(review, form, before, order)):
            changes.append(change)
        if form.get(f"legal_{order.member}", "") != partner.legal_version:
            changes.append(Message("{name} has changed their legal texts.", name=partner.name))
    if compare_totals:
        changes += _describe_missing_days(review)
    if compare_totals and form.get("joint_payment") and form.get("joint_sellers") != review.joint_sellers:
        changes.append(Message("The shops that you can pay together have changed."))
    if not changes and list(seen_by_key) != list(map(_get_order_key, current)):  # such as another currency
        changes.append(Message("Your cart has changed."))
    return changes


def renumber_payment_methods(review: CheckoutReview, form: Mapping[str, str]) -> dict[str, str]:
    """Return the form's payment fields for the current orders, whose positions shift if a seller has dropped out."""
    chosen = {
        _get_order_key(order): form.get(f"payment_method{index}", "") for index, order in enumerate(parse_orders(form))
    }
    return {
        f"payment_method{index}": chosen.get(_get_order_key(order), "")
        for index, order in enumerate(review.build_orders())
    }


def parse_customer(
    form: Mapping[str, str], errors: FormErrors, *, needs_address: bool, is_guest: bool
) -> dict[str, Any]:
    """Return the customer's details and addresses, and add what is wrong with them to *errors*."""
    customer: dict[str, Any] = {name: form[name] for name in CONTACT_FIELDS if form.get(name)}
    if "name" not in customer:
        errors["name"] = Message("Enter your name.")
    if "email" in customer and not normalize_email(form["email"]):
        errors["email"] = Message("'{text}' is not a valid email address.", text=truncate_input(form["email"]))
    for name, parse in (("vat_id", tax_ids.parse_vat_id), ("peppol", tax_ids.parse_peppol_id)):
        with errors.catch(name):
            if name in customer:
                parse(form[name])
    if needs_address or form.get("shipping_street"):
        customer["shipping_address"] = parse_address(form, "shipping", errors)
        if is_guest and "email" not in customer and sum(map(str.isdigit, form.get("phone", ""))) < MIN_PHONE_DIGITS:
            errors["email"] = Message("Enter an email address or a phone number, so that the shop can reach you.")
    if any(form.get(f"billing_{name}") for name in ("name", "street", "postcode", "city")):
        customer["billing_address"] = parse_address(form, "billing", errors)
    return customer


def parse_address(form: Mapping[str, str], kind: str, errors: FormErrors) -> dict[str, str]:
    """Return the fields of the shipping or billing address, and add what is wrong with them to *errors*."""
    fields = {
        name: form.get(f"{kind}_{name}", "").replace("\r\n", "\n") for name in schemas.PostalAddress.__struct_fields__
    }
    address = schemas.PostalAddress(**fields | {"region": fields["region"].upper()})
    for name in addresses.list_missing_fields(address):
        if name in _MISSING_FIELD_ERRORS:
            errors[f"{kind}_{name}"] = _MISSING_FIELD_ERRORS[name]
    try:
        address = replace(address, postcode=addresses.parse_postcode(address.country, address.postcode))
        addresses.check_region(address)
    except InvalidInputError as error:
        errors[f"{kind}_{error.field}"] = error.message
    return asdict(address)


def _fingerprint(*values: object) -> str:
    return sha256(msgspec.json.encode(values)).hexdigest()[:20]


def _fingerprint_terms(part: SellerCartSchema, method: ShippingOptionSchema) -> str:
    prices = [(line.sku, line.amount, line.deposit) for line in part.lines if line.quantity]
    # Other buyers fill the days, so only the chosen one is checked.
    return _fingerprint(part.member, prices, replace(method, delivery_days=None), part.payment_methods)


def _describe_changed_goods(review: CheckoutReview, form: Mapping[str, str]) -> Iterator[Message]:
    seen = set(form.get("seen_goods", "").split())
    for fingerprint, title in review.titles_by_fingerprint.items():
        if fingerprint not in seen:
            yield Message("The name, size or kind of '{title}' is new. Check it before you order.", title=title)


def _describe_new_terms(
    review: CheckoutReview, form: Mapping[str, str], before: SellerOrderInput, order: SellerOrderInput
) -> Message | None:
    old = before.max_total
    new = order.max_total
    if old is None or new is None:  # The buyer will review a quote.
        return None
    has_chosen_cheaper_method = new.minor < old.minor and order.shipping_method != before.shipping_method
    if (new == old or has_chosen_cheaper_method) and review.has_seen_terms(form, order):
        return None
    name = review.partners[order.member].name
    if new == old:
        return Message("The prices, delivery or payment terms of {name} have changed.", name=name)
    return Message(
        "Your total with {name} is now {new} instead of {old}.",
        name=name,
        old=format_money(old.minor, old.currency),
        new=format_money(new.minor, new.currency),
    )


def _describe_missing_method(review: CheckoutReview, member: str, name: str, chosen: str = "") -> Message:
    parts = [part for part in review.seller_carts if part.member == member and not part.collector]
    for unmet in (unmet for part in parts for unmet in part.unmet_minimums):
        if unmet.name == chosen:
            return unmet.describe(name)
    for part in parts:
        if part.offers_shipping and all(method.kind == "pickup" for method in part.shipping_methods):
            if part.unmet_minimums:
                return part.unmet_minimums[0].describe(name)
            return Message(
                "{name} cannot ship this order. It may be too heavy or outside the delivery area.", name=name
            )
    return Message("{name} no longer offers your delivery method for this order.", name=name)


def _describe_missing_days(review: CheckoutReview) -> Iterator[Message]:
    missing = {
        part.member: part.member_name
        for part in review.orderable
        if review.get_fixed_days(part) is not None and not review.get_date(part)
    }
    if review.route and review.route.delivery_days and not review.route_date:
        missing["route"] = review.route.member_name
    for key, name in missing.items():
        if day := review.dates.get(key):
            yield Message("{name} no longer offers {day}. Choose another day.", name=name, day=format_day(day[:10]))
        else:
            yield Message("Choose a day for your order with {name}.", name=name)


def _describe_item_changes(review: CheckoutReview, seen: Sequence[SellerOrderInput]) -> Iterator[Message]:
    quantities = {(order.member, item.sku): item.quantity for order in seen for item in order.items}
    for part in review.seller_carts:
        if part.discount_error and any(
            order.discount_key for order in seen if _get_order_key(order) == (part.member, part.currency, False)
        ):
            yield Message("{reason}", reason=part.discount_error)
        if not (part.shipping_methods or part.needs_quote) and any(
            line.quantity and (part.member, line.sku) in quantities for line in part.lines
        ):
            yield _describe_missing_method(review, part.member, part.member_name)
        for line in () if part.needs_quote else part.lines:
            if line.quantity >= quantities.get((part.member, line.sku), 0) or not line.unavailable_reason:
                continue
            if line.quantity:
                number = format_with_unit(line.quantity, line.unit_label)
                yield Message("Only {number} of '{title}' can be ordered now.", number=number, title=line.title)
            else:
                yield Message("'{title}' is no longer available and will not be ordered.", title=line.title)


def _get_order_key(order: SellerOrderInput) -> tuple[str, str, bool]:
    """Identify an order within a checkout. A member may sell in several currencies and also deliver."""
    return order.member, "" if order.max_total is None else order.max_total.currency, bool(order.stops)


def _build_order(part: SellerCartSchema, via: StorefrontReferral | None, day: str) -> SellerOrderInput:
    total = None if part.needs_quote else part.total
    return SellerOrderInput(
        member=part.member,
        items=tuple(
            schemas.OrderItemInput(sku=line.sku, quantity=line.quantity or line.requested_quantity)
            for line in part.lines
            if line.quantity or part.needs_quote
        ),
        max_total=None if total is None else MoneyInput(minor=total.minor, currency=total.currency),
        goods=part.goods,
        shipping_method=part.shipping_methods[part.selected_method].name if part.shipping_methods else "",
        collector=part.collector or "",
        discount_key=part.discount_key,
        referrer=StorefrontRefInput(member=via.member_id.hex(), storefront=via.storefront) if via else None,
        delivery_date=day,
    )
