"""Generate orders at random, take them through a real node, and collect the invoices and credit notes."""

from __future__ import annotations

import random
import re
from collections import Counter
from dataclasses import dataclass, field
from decimal import Decimal
from pathlib import Path
from typing import Any

from coopnode.common.errors import InvalidInputError
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.protocol.decimals import encode_decimal
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.discounts.rpc_schemas import SetDiscount
from coopnode.shop.invoices.rpc_schemas import (
    INCOMPLETE_INVOICE,
    ExportOrderDocument,
    IssueInvoice,
    SetInvoiceSettings,
    VoidInvoice,
)
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import SubmitOrderAction
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod, RemovePaymentMethod
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.taxes.rpc_schemas import SetTaxRate
from tests.support.order_environment import INVOICE_SETTINGS, OrderEnvironment, create_environment
from tests.support.rpc import rpc

ORDER_COUNT = 300

ADDRESSES = {
    "DE": {"street": "Lime Street 2\nRear building\n3rd floor\nLeft", "postcode": "20095", "city": "Hamburg"},
    "AT": {"street": "Ringstraße 1", "postcode": "1010", "city": "Wien"},
    "FR": {"street": "1 rue de l'Église", "postcode": "75001", "city": "Paris"},
    "NL": {"street": "Dam 1", "postcode": "1012 JS", "city": "Amsterdam"},
    "DK": {"street": "Nyhavn 1", "postcode": "1051", "city": "København"},
    "GR": {"street": "Ερμού 1", "postcode": "105 63", "city": "Αθήνα"},
    "JP": {"street": "千代田1-1", "postcode": "100-0001", "city": "東京"},
    "US": {"street": "1 Broadway", "postcode": "10004", "city": "New York", "region": "NY"},
    "HK": {"street": "1 Queen's Road", "city": "Hong Kong"},
}
# Examples from the documentation of python-stdnum.
VAT_IDS = {
    "DE": "DE136695976",
    "AT": "ATU13585627",
    "FR": "FR40303265045",
    "NL": "NL004495445B01",
    "GR": "EL094259216",
    "DK": "DK13585628",
}
BASE_SETTINGS = INVOICE_SETTINGS | {
    **dict.fromkeys(("exemption_reason", "tax_free_eu_sales", "reverse_charge_tag", "peppol", "registration"), ""),
    "vat_id": "DE123456788",
    "email": "anna@example.org",
    "phone": "+49 30 0000000",
    "tax_free_exports": False,
    "payment_days": 14,
}
SELLERS: tuple[dict[str, Any], ...] = (
    {},
    {"tax_free_eu_sales": "goods", "tax_free_exports": True, "peppol": "0088:7300010000001"},
    {"tax_free_eu_sales": "goods", "tax_free_exports": True, "registration": "HRB 1", "payment_days": 0},
    {"tax_free_eu_sales": "services", "reverse_charge_tag": "scrap"},
    {"country": "NL", "postcode": "1012 JS", "vat_id": VAT_IDS["NL"], "tax_number": "", "registration": "12345678"},
    {"country": "DK", "postcode": "1050", "vat_id": "DK13585628", "tax_number": "", "registration": "13 58 56 28"},
    {
        "country": "SE",
        "postcode": "114 18",
        "vat_id": "SE123456789701",
        "tax_number": "",
        "registration": "123456-7897",
    },
    {"country": "NO", "postcode": "0150", "vat_id": "NO 995 525 828", "tax_number": ""},
    {"exemption_reason": "Small business under § 19 UStG."},
    {"exemption_reason": "Not registered for VAT.", "vat_id": "", "tax_number": ""},
    {"exemption_reason": "Not registered for VAT.", "vat_id": "", "tax_number": "", "peppol": "0088:7300010000001"},
)
TITLES = ("Flour & <rye>", "Żubrówka", "Ψωμί", "Чай", "抹茶", "Screws 4x40", "A very long name " * 12)
ACCOUNT = {"account_holder": "Anna's Mill", "iban": "DE02120300000000202051"}
PAYMENT_METHODS: tuple[dict[str, Any], ...] = (
    {"kind": "invoice", "due_days": 30, **ACCOUNT},
    {"kind": "transfer", **ACCOUNT},
    {"kind": "link", "url": "https://pay.example/anna"},
)


@dataclass(frozen=True)
class GeneratedDocument:
    """An issued invoice or credit note."""

    name: str
    ubl: bytes
    cii: bytes
    pdf: bytes
    peppol_refusal: str
    """Why the document is not available for Peppol; "" if it is."""
    total_minor: int
    """According to the order."""


@dataclass
class GeneratedSet:
    """The outcome of all orders."""

    documents: list[GeneratedDocument] = field(default_factory=list)
    invoiced_orders: int = 0
    refusals: Counter[str] = field(default_factory=Counter)


def generate_documents(directory: Path, order_count: int, seed: int = 23) -> GeneratedSet:
    """Place and invoice *order_count* random orders."""
    env = create_environment(directory)
    result = GeneratedSet()
    env.net.run_operation("anna", rpc(SetDiscount), name="Members", percent="7.5")
    # Outside the EU, a seller has to say whether deposits are taxed. In Norway they are not.
    env.net.run_operation("anna", rpc(SetTaxRate), destination="NO", percent="0", tax_class="deposit")
    for number in range(order_count):
        _Scenario(env, random.Random(f"{seed} {number}"), number, result).run()
    env.net.close()
    return result


@dataclass
class _Scenario:
    env: OrderEnvironment
    rng: random.Random
    number: int
    result: GeneratedSet

    def run(self) -> None:
        order = self._place_order()
        try:
            self._invoice_and_credit(order)
            self.result.invoiced_orders += 1
        except InvalidInputError as error:
            if error.code != INCOMPLETE_INVOICE:
                raise
            self.result.refusals[str(error)] += 1
        view = self.env.view_order("anna", order)
        for kind, key in (("invoice", "invoices"), ("credit-note", "credit_notes")):
            for issued in view[key]:
                request = {"order": order, "kind": kind, "number": issued["number"]}
                ubl, cii, pdf = (
                    bytes(self._call(ExportOrderDocument, **request, format=name)["content"])
                    for name in ("ubl", "cii", "pdf")
                )
                name = f"order{self.number}-{kind}-{issued['number']}"
                self.result.documents.append(
                    GeneratedDocument(name, ubl, cii, pdf, self._request_peppol(request, ubl), issued["total"]["minor"])
                )

    def _request_peppol(self, request: dict[str, str], ubl: bytes) -> str:
        try:
            assert bytes(self._call(ExportOrderDocument, **request, format="peppol")["content"]) == ubl
        except InvalidInputError as error:
            return str(error).split(". ")[1]
        return ""

    def _call(self, request: Any, /, **arguments: Any) -> Any:
        return self.env.net.run_operation("anna", rpc(request), **arguments)

    def _place_order(self) -> str:
        rng = self.rng
        seller = self.rng.choice(SELLERS)
        currency = rng.choices(("EUR", "JPY", "CHF", "KWD"), (70, 20, 9, 1))[0]
        self._call(SetInvoiceSettings, **BASE_SETTINGS | seller)
        fee_minor = rng.choice((0, 490, 595, 1_203))
        self._call(SetShippingMethod, name="parcel", fee_minor=fee_minor, currency=currency, countries=list(ADDRESSES))
        has_method = rng.random() < 0.4
        if has_method:
            self._call(AddPaymentMethod, method={"name": "Pay"} | rng.choice(PAYMENT_METHODS))
        items = [
            self._add_listing(f"{self.number}-item{line}", currency, "exemption_reason" in seller)
            for line in range(rng.randint(1, 4))
        ]
        method = rng.choices(("parcel", "pick-up"), (3, 1))[0]
        customer = self._make_customer(method, seller.get("country", "DE"))
        limit = PriceLimit(10**14, currency, method)
        if rng.random() < 0.2:
            price_limit = {"max_total_minor": limit.max_total_minor, "currency": currency, "shipping_method": method}
            order = self.env.buy(
                *((sku, encode_decimal(count)) for sku, count in items), customer=customer, price_limit=price_limit
            )
        else:
            token = f"{self.number:028}"
            draft = SellerOrderDraft(self.env.net["anna"].member_id, tuple(items), limit)
            language = {"language": rng.choice(("en", "de", "fr"))}
            self.env.net.run_operation(
                "anna", checkout.check_out, access_token=token, drafts=[draft], customer=customer, destination=language
            )
            context = self.env.net["anna"].context
            rows = context.database.read(checkout.list_checkout_orders, context, token)
            order = rows[0].thread_id.hex()
        if has_method:
            self._call(RemovePaymentMethod, name="Pay")
        if self.env.view_order("anna", order)["status"] == "ordered":
            self.env.send_event("anna", order, "accept")
        return order

    def _add_listing(self, sku: str, currency: str, is_untaxed: bool) -> tuple[str, Any]:
        rng = self.rng
        price_minor = rng.choice((3, 99, 1_190, 11_903, rng.randint(1, 500_000)))
        listing: dict[str, Any] = {
            "title": rng.choice(TITLES).strip(),
            "price_minor": price_minor,
            "currency": currency,
        }
        quantity: Any = rng.choice((1, 1, 2, 3, 7, 12, 10_000))
        if not is_untaxed and rng.random() < 0.96:
            listing |= {
                "tax_bp": rng.choice((0, 550, 700, 700, "887.5", 1_900, 1_900)),
                "tax_included": rng.random() < 0.75,
            }
        options: tuple[dict[str, Any], ...] = (
            {"price_tiers": [[2, price_minor * 9 // 10]]},
            {"tags": ["scrap"]},
            {"base_quantity": 100},
            {"deposit_minor": 25},
            {"gtin": "4006381333931"},
            {"unit": rng.choice(("KGM", "LTR", "XBO", "ZZ9"))},
        )
        for option in options:
            listing |= option if rng.random() < 0.25 else {}
        if sku.endswith("item1") and self.number % 3 == 0:  # mixes tax categories for a business abroad
            listing["fulfillment"] = "service"
        if "deposit_minor" not in listing and rng.random() < 0.15:
            listing |= {"unit": "KGM", "quantity_step": "0.05", "weight_tolerance_bp": 1_000}
            quantity = rng.choice((Decimal("0.35"), Decimal("2.5")))
        if not is_untaxed and rng.random() < 0.04:
            listing = {name: value for name, value in listing.items() if name != "tax_bp"}
            listing |= {"tax_category": "E", "exemption_reason": "Exempt under § 4 UStG."}
        self._call(AddListing, sku=sku, listing=listing, quantity_milli=10**9)
        return sku, quantity

    def _make_customer(self, method: str, seller_country: str) -> dict[str, Any]:
        rng = self.rng
        country = rng.choice(list(ADDRESSES))
        if seller_country in ADDRESSES and rng.random() < 0.35:  # most national rules apply to domestic sales
            country = seller_country
        address = ADDRESSES[country] | {"country": country}
        customer: dict[str, Any] = {"name": "Example & Söhne", "phone": "+49 40 1234567"}
        if rng.random() < 0.8:
            customer["email"] = "ada@example.org"
        if country in VAT_IDS and rng.random() < 0.75:
            customer["vat_id"] = VAT_IDS[country]
        if method != "pick-up":
            customer["shipping_address"] = address | {"name": "Site foreman"}
        if rng.random() < (0.85 if method == "pick-up" else 0.3):
            customer["billing_address"] = address | {"street": "Office Park 1"}
        return customer

    def _invoice_and_credit(self, order: str) -> None:
        if self.rng.random() < 0.3:
            self._amend(order)
        rng = self.rng
        view = self.env.view_order("anna", order)
        goods = [line for line in view["lines"] if line["quantity"] and not line["is_deposit"]]
        is_shipped = rng.random() < 0.7
        if is_shipped:
            self.env.post.execute("anna", rpc(SubmitOrderAction), order=order, action="shipment", ship_unpaid=True)
        if rng.random() < 0.3 and view["total"]["minor"] > 1:
            amount_minor = rng.choice((view["total"]["minor"], view["total"]["minor"] // 2))
            if view["shipping_method"]["kind"] == "pickup":  # Paid in full, it would get its document by itself.
                amount_minor = view["total"]["minor"] // 2
            self.env.send_event("anna", order, "confirm_payment", amount_minor=amount_minor)
        if len(goods) > 1 and rng.random() < 0.2:
            self._issue(order, lines=[[goods[0]["line"], encode_decimal(goods[0]["quantity"])]])
        self._issue(order)
        outcome = rng.random()
        if outcome < 0.25 and is_shipped:
            line = rng.choice([line for line in view["lines"] if line["quantity"]])
            self.env.send_event(
                "anna",
                order,
                "receive_return",
                lines=[[line["line"], encode_decimal(min(Decimal(1), Decimal(line["quantity"])))]],
            )
            self.env.send_event("anna", order, "credit_note")
        elif 0.25 <= outcome < 0.5:
            (self._amend if outcome < 0.4 else self._refund_amount)(order)
            while self.env.view_order("anna", order)["needs_credit_note"]:
                self.env.send_event("anna", order, "credit_note")
            if self.env.view_order("anna", order)["needs_invoice"]:
                self._issue(order)
        elif outcome > 0.9:
            self._call(VoidInvoice, order=order)
        elif outcome > 0.8 and view["shipping_method"]["fee"]["minor"] and len(view["lines"]) == 1:
            self.env.send_event("anna", order, "credit_note", includes_shipping=True)

    def _amend(self, order: str) -> None:
        """Change an order at random, with the buyer's consent where it is needed."""
        rng = self.rng
        view = self.env.view_order("anna", order)
        line = rng.choice([line for line in view["lines"] if line["quantity"] and not line["is_deposit"]])
        is_untaxed = line["tax_bp"] is None and not view["tax_exemption"]
        sku, quantity = self._add_listing(f"extra{len(view['lines'])}", view["currency"], is_untaxed)
        addition = [sku, encode_decimal(quantity)]
        factor = Decimal("1.06") if isinstance(line["supplied"], str) else 2
        options: list[dict[str, Any]] = [
            {"quantities": [addition]},
            {"quantities": [addition, [line["sku"], line["fulfilled"]]]},
            {"quantities": [[line["sku"], encode_decimal(round(Decimal(line["supplied"]) * factor, 3))]]},
            {"shipping_fee_minor": 250},
        ]
        if line["amount"]["minor"] >= 10:
            options += [
                {"discount_bp": rng.choice((1_000, 10_000)), "reason": "Goodwill & <more>"},
                {"discount_bp": 3_333, "quantities": [addition]},
                {"discount_minor": 3, "discount_sku": line["sku"]},
            ]
        try:
            view = self.env.post.execute("anna", rpc(AmendOrder), order=order, changes=rng.choice(options))
        except InvalidInputError as error:
            if not re.search("taxed differently|would not change|above zero", str(error)):
                raise
        if view["pending_amendment"] is None:
            return
        kind = OrderEventKind.ACCEPT_AMENDMENT
        consent = {"amendment": view["pending_amendment"]["id"]}
        if view["for_guest"]:
            token = f"{self.number:028}"
            self.env.net.run_operation("anna", checkout.submit_buyer_event, token, order, kind, consent)
        else:
            self.env.send_event("bert", order, kind.value, **consent)

    def _refund_amount(self, order: str) -> None:
        view = self.env.view_order("anna", order)
        if view["balance_due"]["minor"] > 0:
            self.env.send_event("anna", order, "confirm_payment")
        if amount_minor := view["total"]["minor"] // self.rng.choice((1, 4, 30)):
            self.env.send_event("anna", order, "refund", amount_minor=amount_minor)

    def _issue(self, order: str, **data: Any) -> None:
        """Issue an invoice. If a tax rate is asked for, supply it half of the time."""
        data["receipt"] = False  # a receipt has no XML to check
        try:
            self._call(IssueInvoice, order=order, data=data)
        except InvalidInputError as error:
            if "Enter a tax rate" not in str(error) or self.rng.random() < 0.5:
                raise
            skus = str(error).partition("for: ")[2].partition(".")[0].split(", ")
            tax = self.rng.choice(({"tax_bp": "887.5"}, {"exemption_reason": "Exempt under § 4 UStG."}))
            self._call(IssueInvoice, order=order, data=data, taxes=[{"sku": sku, **tax} for sku in skus])
