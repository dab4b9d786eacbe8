"""The tax that shops outside the EU charge, and the table that it comes from."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.node.state.hooks import node_started
from coopnode.node.state.shop_country import INVOICE_SETTINGS_KEY
from coopnode.protocol.orders.bodies import omit_fields
from coopnode.shop.cart.checkout import SellerOrderDraft, check_out, list_checkout_orders
from coopnode.shop.cart.estimate import build_seller_cart, estimate_cart
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders import buyer_automation, customers
from coopnode.shop.orders.rpc_schemas import CreateOrder, PreviewOrder
from coopnode.shop.taxes.rpc_schemas import ImportTaxRates, ListTaxRates, RemoveTaxRate, SetTaxRate
from tests.shop.taxes import sample_shops
from tests.shop.taxes.sample_shops import HEADER, TEXAS_RATES, buy, charge, get_day, move_shop
from tests.support.html_pages import parse_page
from tests.support.order_environment import OrderEnvironment, run
from tests.support.served_members import serve_member

env = sample_shops.env
texas = sample_shops.texas
columbia = sample_shops.columbia


def test_texas_shop_charges_only_where_it_collects(texas: OrderEnvironment) -> None:
    assert charge(texas, "drill", "US 77002-1234") == {"State": 688, "Houston Local": 110}
    assert charge(texas, "drill", "US 97201", "pick-up") == {"State": 625, "Austin Local": 200}
    assert charge(texas, "drill", "US 95814") == {"State": 725}
    assert charge(texas, "drill ebook", "US 97201") == {}
    assert charge(texas, "drill", "DE 10115") == {}
    assert charge(texas, "bread", "US 77002") == {}
    assert charge(texas, "drill repair", "US 97201") == {"State": 625, "Austin Local": 200}
    assert charge(texas, "ebook", "US 99201", "no-shipping") == {"Spokane": 910}
    run(texas, ImportTaxRates, text=TEXAS_RATES, by_origin=True, replace=True)
    assert charge(texas, "drill", "US 77002") == {"State": 688, "Austin Local": 220}
    assert charge(texas, "drill", "US 99201") == {"Spokane": 1_001}


def test_texas_zip_code_with_an_oklahoma_prefix_is_imported_and_taxed(texas: OrderEnvironment) -> None:
    run(texas, ImportTaxRates, text=HEADER + "US,TX,73960,Texhoma,1,Local,2,0,1,")
    address = {"street": "1 Main St", "city": "Texhoma", "region": "TX", "postcode": "73960", "country": "US"}
    customer = {"name": "Bert", "billing_address": address, "shipping_address": address}
    limit = {"max_total_minor": 20_000, "currency": "USD", "shipping_method": "parcel"}
    order = texas.view_order("anna", texas.buy(("drill", 1), customer=customer, price_limit=limit))
    assert order["status"] == "accepted"
    assert {tax["name"]: tax["tax"]["minor"] for tax in order["taxes"]} == {"State": 688, "Texhoma Local": 110}


@pytest.mark.parametrize(
    ("country", "postcode", "destination", "where"),
    [
        ("US", "78701", "US-TX", "US 77002"),
        ("CA", "V8W 1A1", "CA", "CA T2P 1J9"),
        ("GB", "LS1 4AP", "GB", "GB EH1 1YZ"),
        ("DE", "10115", "FR", "FR 75001"),
    ],
)
def test_table_is_kept_but_not_applied_while_the_shop_is_exempt(
    env: OrderEnvironment, country: str, postcode: str, destination: str, where: str
) -> None:
    move_shop(env, country, postcode)
    run(env, SetTaxRate, destination=destination, percent="5", name="Tax")
    taxed = charge(env, "drill", where)
    assert taxed

    run(env, SetInvoiceSettings, exemption_reason="Small business")
    for method, total_minor in (("parcel", 11_000), ("pick-up", 10_000)):
        order = buy(env, "drill", where, method)
        assert (order["status"], order["total"]["minor"]) == ("accepted", total_minor)
        env.send_event("anna", order["id"], "invoice")
    status = run(env, SetTaxRate, destination="AT", percent="20")
    (warning,) = status["warnings"]
    assert "these rates do not apply" in str(warning)
    assert status["home_percent"] == ""

    run(env, SetInvoiceSettings, exemption_reason="")
    assert charge(env, "drill", where) == taxed


def test_exemption_outlasts_the_loss_of_the_invoice_settings(texas: OrderEnvironment) -> None:
    run(texas, SetInvoiceSettings, exemption_reason="Small business")
    texas.net["anna"].context.write(lambda tx: tx.meta.set(INVOICE_SETTINGS_KEY, None))
    assert buy(texas, "drill", "US 77002")["total"]["minor"] == 11_000


def test_cart_announces_tax_only_until_the_shop_is_exempt(texas: OrderEnvironment) -> None:
    site = texas.net["anna"].context
    cart = ShoppingCart((CartItem(site.member_id, "drill", 1),), {})

    def get_tax_notes() -> tuple[bool, tuple[str, ...]]:
        [estimate] = site.write(estimate_cart, site, cart, {"country": "US"})
        part = site.write(lambda tx: build_seller_cart(estimate, CatalogReader(tx, site)))
        return not part.lines[0].tax_included, part.tax_depends_on

    assert get_tax_notes() == (True, ("region", "postcode"))
    run(texas, SetInvoiceSettings, exemption_reason="Small business")
    assert get_tax_notes() == (False, ())
    limit = {"max_total_minor": 10_000, "currency": "USD"}
    order = texas.view_order("anna", texas.buy(("ebook", 1), customer={"name": "Bert"}, price_limit=limit))
    assert (order["status"], order["taxes"]) == ("accepted", []), "digital goods need no address either"


@pytest.mark.parametrize("site", ["anna", "bert"])
@pytest.mark.parametrize("reason", ["", "Small business"])
async def test_shipping_is_plus_tax_unless_the_shop_is_exempt(texas: OrderEnvironment, site: str, reason: str) -> None:
    run(texas, SetInvoiceSettings, exemption_reason=reason)
    seller = texas.net["anna"].member_id.hex()
    async with serve_member(texas.net, site) as node:
        for path in (f"/listing/{seller}/drill", f"/members/{seller}"):
            text = parse_page(await node.get(path)).text
            assert "$10.00" in text
            assert ("$10.00 plus tax" in text) is (not reason)


def test_order_announces_no_tax_if_the_shop_is_exempt(texas: OrderEnvironment) -> None:
    taxed = buy(texas, "drill", "US 77002")["id"]
    run(texas, SetInvoiceSettings, exemption_reason="Small business")
    exempt = buy(texas, "drill", "US 77002")["id"]
    for name in ("anna", "bert"):
        assert [texas.view_order(name, order)["lines"][0]["tax_included"] for order in (taxed, exempt)] == [False, True]


def test_default_rate_applies_only_in_the_own_state(env: OrderEnvironment) -> None:
    move_shop(env, "US", "78701")
    assert charge(env, "drill", "US 77002") is None
    run(env, SetInvoiceSettings, default_tax_rate="8.25")
    assert charge(env, "drill", "US 77002") == {"": 908}
    assert charge(env, "drill", "US 97201") == {}


def test_order_without_a_rate_waits_and_is_quoted_again(texas: OrderEnvironment) -> None:
    assert charge(texas, "coat", "US 77002") is None
    assert charge(texas, "seat", "US 77002") is None
    seattle = buy(texas, "drill", "US 98101")
    with pytest.raises(InvalidInputError, match="No tax rate fits 'drill'"):
        texas.send_event("anna", seattle["id"], "accept")
    run(texas, SetTaxRate, destination="US-WA", percent="10", postcode="981", name="Seattle")
    requoted = texas.view_order("bert", seattle["id"])
    assert (requoted["status"], requoted["taxes"][0]["name"]) == ("quoted", "Seattle")
    texas.send_event("bert", seattle["id"], "place_order", quote=bytes.fromhex(requoted["quote"]["id"]))
    assert texas.view_order("bert", seattle["id"])["payment"]["amount_due"]["minor"] == 12_100


@pytest.mark.parametrize(
    ("sku", "postcode", "is_held"),
    [
        ("drill", "75201", True),
        ("coat", "77002", True),
        ("drill", "98101", True),
        ("drill", "97201", False),
        ("bread", "77002", False),
    ],
)
def test_total_without_its_tax_is_marked_and_not_yet_payable(
    texas: OrderEnvironment, sku: str, postcode: str, is_held: bool
) -> None:
    site = texas.net["bert"].context
    cart = ShoppingCart((CartItem(texas.net["anna"].member_id, sku, 1),), {})
    [part] = site.write(estimate_cart, site, cart, {"country": "US", "postcode": postcode})
    assert site.write(lambda tx: build_seller_cart(part, CatalogReader(tx, site))).has_unknown_tax == is_held
    order = texas.view_order("bert", buy(texas, sku, f"US {postcode}")["id"])
    assert (order["payment"]["amount_due"] is None) == is_held


def test_british_shop_keeps_reduced_rates_and_exports_without_vat(env: OrderEnvironment) -> None:
    move_shop(env, "GB", "LS1 4AP")
    run(env, SetTaxRate, destination="GB", percent="20", name="VAT")
    assert charge(env, "drill", "GB EH1 1YZ") == charge(env, "drill", "IM IM1 1AA") == {"VAT": 2_200}
    assert charge(env, "seat", "GB EH1 1YZ") == {"VAT": 550}
    assert charge(env, "drill", "FR 75001") == {}
    assert charge(env, "drill", "FR 75001", "pick-up") == {"VAT": 2_000}


def test_digital_goods_follow_the_billing_address_and_bear_no_shipping(env: OrderEnvironment) -> None:
    run(env, SetInvoiceSettings, default_tax_rate="19")
    run(env, SetTaxRate, destination="FR", percent="20")
    assert charge(env, "ebook", "FR 75001", "no-shipping") == {"": 2_000}
    assert charge(env, "ebook bread", "FR 75001", "pick-up") == {"": 2_000}
    assert charge(env, "ebook bread", "DE 10115") == {"": 1_900}


def test_older_site_can_order_where_one_tax_suffices(
    columbia: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    send = MessageBox.send

    def send_as_before(mailbox: MessageBox, kind: str, body: Any, **options: Any) -> Any:
        return send(mailbox, kind, omit_fields(body, "named_taxes"), **options)

    monkeypatch.setattr(MessageBox, "send", send_as_before)
    assert charge(columbia, "drill", "CA T2P 1J9") == {"GST": 550}
    assert "must upgrade" in str(buy(columbia, "drill", "CA V8W 1A1"))


def test_bad_rates_name_their_field_and_change_nothing(texas: OrderEnvironment) -> None:
    before = run(texas, ListTaxRates)["rates"]
    cases: list[tuple[dict[str, Any], str]] = [
        ({"destination": "US-CA"}, "percent"),
        ({"destination": "US-CA", "name": "State", "first_day": get_day(texas, 9)}, "first_day"),
        ({"destination": "US-XX"}, "region"),
        ({"postcode": "97201"}, "postcode"),
        ({"postcode": "78750...78799", "priority": 2}, "postcode"),
        ({"postcode": "78799...78701"}, "postcode"),
        ({"postcode": "752", "name": "Dallas"}, "priority"),
        ({"last_day": "2020-01-01"}, "last_day"),
    ]
    for fields, field in cases:
        with pytest.raises(InvalidInputError) as caught:
            run(texas, SetTaxRate, **{"destination": "US-TX", "percent": "2", **fields})
        assert caught.value.field == field, fields
    for text, message in (
        (HEADER + "US,NV,,,6.85,A,1,0,1,\nUS,TX,,Waco,2,A,2,0,1,", "Row 3: Enter the postal codes of Waco"),
        (HEADER + "US,TX,752,,2,A,2,1,1,", "tax on another tax"),
        (HEADER + "US,TX,752,,2,A,1,0,1,", "instead of US-TX State"),
        ("country,state,rate\nUS,NV,0.0685", "fractions"),
        ("country,state,rate\nUS,NV,6,85", "more cells"),
        ("country,county,rate\nUS,Travis,1", "headings"),
        ("", "headings"),
    ):
        with pytest.raises(InvalidInputError, match=message):
            run(texas, ImportTaxRates, text=text)
    run(texas, ImportTaxRates, text=TEXAS_RATES)
    assert run(texas, ListTaxRates)["rates"] == before


def test_thousands_of_local_rates_are_published_and_removed(texas: OrderEnvironment) -> None:
    rows = (f"US,NY,{code},,8,Town {code},1,0,1,\n" for code in range(10_001, 12_000))
    run(texas, ImportTaxRates, text=HEADER + "".join(rows))
    assert charge(texas, "drill", "US 11999") == {"Town 11999": 880}
    run(texas, RemoveTaxRate, destination="US-NY", is_all=True)
    assert charge(texas, "drill", "US 11999") == {}


def test_canadian_shop_is_asked_for_a_tax_that_its_table_lacks(env: OrderEnvironment) -> None:
    move_shop(env, "CA", "M5V 2T6", default_tax_rate="13")
    assert charge(env, "drill", "CA T2P 1J9") is None
    run(env, SetTaxRate, destination="CA", percent="5", name="GST")
    assert charge(env, "drill", "CA T2P 1J9") == {"GST": 550}
    assert charge(env, "drill", "CA M5V 2T6") is None


def test_table_names_the_provinces_whose_hst_it_lacks(columbia: OrderEnvironment) -> None:
    assert "CA-NB, CA-NL, CA-PE" in str(
        run(columbia, SetTaxRate, destination="CA-NS", percent="14", priority=1)["warnings"]
    )
    for province in ("CA-NB", "CA-NL", "CA-PE"):
        status = run(columbia, SetTaxRate, destination=province, percent="15", priority=1)
    assert "HST" not in str(status["warnings"])


def test_seller_says_whether_a_class_with_gst_alone_pays_hst(columbia: OrderEnvironment) -> None:
    run(columbia, SetTaxRate, destination="CA-BC", percent="0", name="PST", tax_class="clothing")
    run(columbia, SetTaxRate, destination="CA", percent="5", name="GST", tax_class="clothing")
    assert charge(columbia, "coat", "CA V8W 1A1") == {"GST": 550}
    assert charge(columbia, "coat", "CA M5V 2T6") is None
    run(columbia, SetTaxRate, destination="CA-ON", percent="13", name="HST", tax_class="clothing")
    assert charge(columbia, "coat", "CA M5V 2T6") == {"HST": 1_430}


def test_seller_checks_the_state_against_the_postal_code(
    texas: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(customers, "_complete_address", lambda address, _name: replace(address, region="OR"))
    assert buy(texas, "drill", "US 78701")["status"] == "rejected"


def test_only_staff_can_apply_a_certificate_to_one_order(columbia: OrderEnvironment) -> None:
    order = run(columbia, CreateOrder, items=[{"sku": "drill", "quantity": 1}], certificate="R-1")
    assert [tax["name"] for tax in order["taxes"]] == ["GST"]
    limit = {"max_total_minor": 20_000, "currency": "USD", "shipping_method": "pick-up"}
    claimed = columbia.buy(("drill", 1), price_limit=limit, data={"exemption": ["CA-BC", "", "R-1"]})
    assert columbia.view_order("anna", claimed)["total"]["minor"] == 11_200


def test_own_rate_needs_confirming_after_a_change_of_rate(env: OrderEnvironment) -> None:
    move_shop(env, "NZ", "1010", default_tax_rate="10")
    run(env, SetTaxRate, destination="NZ", percent="10", name="GST", first_day=get_day(env, 0))
    assert charge(env, "seat", "NZ 1010") is None
    run(env, SetTaxRate, destination="NZ", percent="5", name="GST", tax_class="5")
    assert charge(env, "seat", "NZ 1010") == {"GST": 550}


def test_replacing_file_names_the_old_row_that_it_would_leave(texas: OrderEnvironment) -> None:
    for row in ("US,TX,787*,,1.5,Local,2,0,1,", "US,TX,78702,,8.25,Combined,1,0,1,"):
        with pytest.raises(InvalidInputError, match="Austin Local 2 % would still apply"):
            run(texas, ImportTaxRates, text=HEADER + row, replace=True)


def test_certificate_takes_its_tax_out_of_a_gross_price(columbia: OrderEnvironment) -> None:
    run(
        columbia,
        AddListing,
        sku="saw",
        listing={"title": "Saw", "price_minor": 11_200, "currency": "USD", "tax_included": True},
    )
    assert (
        run(columbia, CreateOrder, items=[{"sku": "saw", "quantity": 1}], certificate="R-1")["total"]["minor"] == 10_500
    )


def test_own_rate_that_equals_the_destinations_needs_no_row(columbia: OrderEnvironment) -> None:
    assert charge(columbia, "seat", "CA t2p1j9") == {"GST": 550}


def estimate(env: OrderEnvironment, sku: str, destination: dict[str, str], **fields: Any) -> int:
    """Return the total that a guest sees on bert's site."""
    site = env.net["bert"].context
    cart = ShoppingCart((CartItem(env.net["anna"].member_id, sku, 1),), **fields)
    return site.write(estimate_cart, site, cart, destination)[0].total.total_minor


def store_old_settings(env: OrderEnvironment, **settings: str) -> None:
    env.net["anna"].context.write(lambda tx: tx.meta.set(INVOICE_SETTINGS_KEY, msgspec.json.encode(settings)))


def test_postal_code_without_a_local_rate_waits(texas: OrderEnvironment) -> None:
    assert charge(texas, "drill", "US 79901") is None
    assert charge(texas, "bread", "US 79901") == {}
    run(texas, SetTaxRate, destination="US-TX", percent="0", name="Local", priority=2)
    assert charge(texas, "drill", "US 79901") == {"State": 688}


def test_seller_says_where_deposits_are_taxed(texas: OrderEnvironment) -> None:
    keg = {"title": "Keg", "price_minor": 10_000, "deposit_minor": 2_000, "currency": "USD"}
    run(texas, AddListing, sku="keg", listing=keg)
    order = buy(texas, "keg", "US 99201")
    assert "Are deposits taxed" in str(order["warnings"])
    assert "Are deposits taxed" in str(run(texas, ListTaxRates)["warnings"])
    with pytest.raises(InvalidInputError, match="tax set US 0 --class deposit"):
        texas.send_event("anna", order["id"], "accept")
    assert "deposits" not in str(run(texas, SetTaxRate, destination="US", percent="0", tax_class="deposit")["warnings"])
    run(texas, SetTaxRate, destination="US-CA", percent="7.25", tax_class="deposit")
    assert charge(texas, "keg", "US 78701", "pick-up") == {"State": 625, "Austin Local": 200}
    assert charge(texas, "keg", "US 95814") == {"State": 870}
    assert charge(texas, "keg", "US 97201") == {}


def test_download_for_a_european_consumer_is_no_export(texas: OrderEnvironment) -> None:
    assert charge(texas, "ebook", "FR 75001", "no-shipping") is None
    run(texas, SetTaxRate, destination="FR", percent="20", tax_class="digital")
    assert charge(texas, "ebook drill", "FR 75001") == {"": 2_000}


def test_download_is_taxed_at_the_billing_address(texas: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    portland, spokane = ({"country": "US", "postcode": code} for code in ("97201", "99201"))
    street = {"street": "1 Main St", "city": "Town"}
    customer = {"name": "Bert", "shipping_address": portland | street, "billing_address": spokane | street}

    def order() -> Any:
        limit = {"max_total_minor": 20_000, "currency": "USD"}
        return texas.view_order("anna", texas.buy(("ebook", 1), customer=customer, price_limit=limit))

    assert order()["total"]["minor"] == estimate(texas, "ebook", portland, billing_place=spokane) == 10_910
    monkeypatch.setattr(buyer_automation, "is_taxed_at_residence", lambda *_args, **_options: False)
    assert order()["status"] == "rejected"


def test_plain_rate_replaces_another_with_a_warning(env: OrderEnvironment) -> None:
    run(env, SetTaxRate, destination="FR", percent="19.6")
    with pytest.raises(InvalidInputError, match="same time"):
        run(env, SetTaxRate, destination="FR", percent="20", replace=False)
    assert "FR 19.6 %" in str(run(env, SetTaxRate, destination="FR", percent="20")["warnings"])
    assert [rate["percent"] for rate in run(env, ListTaxRates)["rates"]] == ["20"]
    run(env, SetTaxRate, destination="US-NY", percent="4")
    assert "US-NY 4 %" in str(run(env, SetTaxRate, destination="US-NY", percent="8.875", postcode="100")["warnings"])


def test_old_tax_number_is_checked_only_when_it_changes(env: OrderEnvironment) -> None:
    store_old_settings(env, country="CA", tax_number="PST-1234-5678")
    run(env, SetInvoiceSettings, country="CA", tax_number="PST-1234-5678", payment_days=7)
    with pytest.raises(InvalidInputError, match="not a valid tax number"):
        run(env, SetInvoiceSettings, tax_number="123")


def test_other_sites_learn_the_shops_place_before_its_next_quote(texas: OrderEnvironment) -> None:
    store_old_settings(texas, country="US", postcode="99201")
    context = texas.net["anna"].context
    context.write(node_started.run, context)
    run(texas, AddListing, sku="nail", listing={"title": "Nail"})  # also syncs the catalog
    assert estimate(texas, "repair", {}) == 10_910
    store_old_settings(texas)
    run(texas, SetProfile, profile={"name": "anna", "country": "US", "address": "1 Main St, Houston, TX 77002"})
    assert estimate(texas, "repair", {}) == 10_725


def test_neighbor_charges_the_tax_while_the_seller_is_off(texas: OrderEnvironment) -> None:
    site = texas.net["bert"].context
    houston = {"country": "US", "postcode": "77002"}
    customer = {"name": "Gil", "email": "gil@example.org", "shipping_address": houston | {"street": "1 A", "city": "B"}}
    limit = buyer_automation.PriceLimit(estimate(texas, "drill", houston), "USD", "parcel")
    assert limit.max_total_minor == 11_798  # 117.975
    site.write(
        check_out, site, "token", [SellerOrderDraft(texas.net["anna"].member_id, (("drill", 1),), limit)], customer, {}
    )
    texas.net.clock.tick(12 * 60)
    [row] = site.write(list_checkout_orders, site, "token")
    assert row.status == "requested"
    texas.post.deliver_all()
    order = texas.view_order("anna", row.thread_id.hex())
    assert (order["status"], order["total"]["minor"]) == ("accepted", 11_798)


def test_british_invoice_calls_the_default_rate_vat(env: OrderEnvironment) -> None:
    move_shop(env, "GB", "LS1 4AP", default_tax_rate="20", vat_id="GB980780684")
    assert "VAT 20 % on" in str(sample_shops.invoice(env, "GB EH1 1YZ").totals)


def test_delivery_becomes_a_pickup_only_at_the_same_tax(texas: OrderEnvironment) -> None:
    for where in ("US 97201", "US 77002", "DE 10115"):
        with pytest.raises(InvalidInputError, match="taxed differently"):
            texas.send_event("anna", buy(texas, "drill", where)["id"], "shipment", status="ready")
    texas.send_event("anna", buy(texas, "drill", "US 78704")["id"], "shipment", status="ready")


def test_counter_total_is_shown_without_leaving_an_order(texas: OrderEnvironment) -> None:
    draft = {"items": [{"sku": "drill", "quantity": 2}]}
    assert run(texas, PreviewOrder, draft=draft)["minor"] == 21_650
    assert run(texas, PreviewOrder, draft=draft | {"certificate": "01-339"})["minor"] == 20_000
    assert texas.list_orders("anna", status="all")["total"] == 0


def test_product_with_the_rate_of_gst_pays_no_pst_in_its_own_province(columbia: OrderEnvironment) -> None:
    assert charge(columbia, "seat bread drill", "CA V8W 1A1", "pick-up") == {"GST": 1_000, "PST": 700}
    assert charge(columbia, "seat", "CA V8W 1A1") == charge(columbia, "seat", "CA T2P 1J9") == {"GST": 550}
    run(columbia, SetTaxRate, destination="CA-SK", percent="6", name="PST", priority=2)
    assert charge(columbia, "seat", "CA S4P 3Y2") is None
    assert charge(columbia, "seat", "CA M5V 2T6") is None


def test_table_names_a_class_until_it_has_every_tax(columbia: OrderEnvironment) -> None:
    status = run(columbia, SetTaxRate, destination="CA", percent="5", name="GST", tax_class="clothing")
    assert "clothing" in str(status["warnings"])
    status = run(columbia, SetTaxRate, destination="CA-BC", percent="0", name="PST", tax_class="clothing")
    classes = {warning["values"]["name"] for warning in status["warnings"] if "name" in warning["values"]}
    assert classes == {"7", "19"}, "the German flour and salt"
    with pytest.raises(InvalidInputError, match="No tax rate fits"):
        run(columbia, PreviewOrder, draft={"items": [{"sku": "salt", "quantity": 1}]})
