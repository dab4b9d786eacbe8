"""PunchOut over HTTP: from the administrator's form through the cart to the confirmation, by cXML and OCI."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any
from urllib.parse import urlencode, urlsplit

import pytest
from aiohttp import web
from lxml import html

from coopnode.common.features import get_modules
from coopnode.modules.companies.tables import CompanyTable
from coopnode.modules.punchout import service as connections
from coopnode.modules.punchout.tables import PunchOutTable
from coopnode.modules.trade_accounts.price_lists.rpc_schemas import ImportPriceList
from coopnode.modules.trade_accounts.tables import TradeAccountRow, TradeAccountTable
from coopnode.node.p2p.address_policy import AddressKind, AddressPolicy
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.price_lines import PriceLine
from coopnode.shop.buyers.tables.buyer_users import BuyerUserTable
from coopnode.shop.cart.models import decode_cart
from coopnode.shop.orders.rpc_schemas import GetOrder, ListOrders
from coopnode.shop.shipping.rpc_schemas import SetDeliveryDays, SetShippingMethod
from coopnode.shop.site.rendering import get_cart_cookie_name
from tests.support import cxml
from tests.support.buyer_browser import BuyerBrowser, enable_email
from tests.support.companies import create_company
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.sample_coop import product_records
from tests.support.web_harness import LocalCoop, RunningNode, running_node, wait_until

pytestmark = cxml.needs_cxml_files
PATH = "/account/company/punchout"
PRODUCTS = [
    *product_records("cheese", "Gruyère <aged>", 2_140, tax_bp=700, unit="KGM", attributes={"UNSPSC-7": "50131800"}),
    *product_records("screw", "Screw", 380, 900, tax_bp=1_900, tax_included=False, base_quantity=100),
    *product_records("milk", "Milk", 100, tax_bp=0, deposit_minor=25),
    *product_records("1233244", "Item 1", 210, tax_bp=0),
    *product_records("1233245", "Item 2", 320, tax_bp=0),
]


@pytest.fixture
async def admin(tmp_path: Path) -> AsyncIterator[BuyerBrowser]:
    """The administrator of a company that has set up its connection."""
    coop = LocalCoop(tmp_path)
    coop.create("The Mill")[0].publish_records(PRODUCTS)
    async with running_node(coop.shops[0]) as shop:
        enable_email(shop)
        await shop.node.execute(SetShippingMethod(name="van", fee_minor=0, currency="EUR"))
        await shop.node.write(create_company, shop.node.context)
        browser = BuyerBrowser(shop)
        await browser.sign_in("admin@canteen.example")
        assert (await browser.get(PATH)).status == 404
        await shop.node.write(lambda tx: tx.modules.enable(get_modules()["punchout"]))
        assert f"{shop.url}/punchout/cxml" in (await browser.get(PATH)).text
        form = {"identity": cxml.IDENTITY, "secret": cxml.SECRET, "return_urls": cxml.RETURN_URL}
        assert (await browser.submit(PATH, **form)).status == 303
        assert cxml.SECRET not in (await browser.get(PATH)).text
        yield browser
    coop.close()


async def change_connection(shop: RunningNode, identity: str = cxml.IDENTITY, **fields: Any) -> None:
    """Store settings that the form would refuse."""

    def change(tx: Transaction) -> None:
        company = tx.table(CompanyTable).get_user(tx.table(BuyerUserTable).find("admin@canteen.example").user_id)  # type: ignore[union-attr]
        connection = tx.table(PunchOutTable).get_connection(company.account_id)  # type: ignore[union-attr]
        assert connection is not None
        tx.table(PunchOutTable).save_connection(replace(connection, identity=identity, **fields))

    await shop.node.write(change)


async def post(shop: RunningNode, document: str | bytes, content_type: str = "text/xml") -> Any:
    response = await shop.request("POST", "/punchout/cxml", data=document, headers={"Content-Type": content_type})
    assert response.status == 200
    return cxml.validate(response.text)


def get_status(response: Any) -> str:
    status = response.find(".//Status")
    return f"{status.get('code')} {status.text or ''}"


async def start(shop: RunningNode, *arguments: str) -> tuple[BuyerBrowser, str]:
    response = await post(shop, cxml.write_request(cxml.write_setup(*arguments)))
    visitor = BuyerBrowser(shop)
    path = urlsplit(response.findtext(".//StartPage/URL")).path
    location = (await visitor.get(path)).headers["Location"]
    assert (await BuyerBrowser(shop).get(path)).status == 404, "a start link works once"
    return visitor, location


async def get_transfer_fields(visitor: BuyerBrowser) -> list[tuple[str, str]]:
    response = await visitor.get("/cart/punchout")
    assert response.status == 200, response.text
    page = html.fromstring(response.text)
    return [(row.name, row.value) for row in page.xpath(f"//form[starts-with(@action, '{cxml.RETURN_URL}')]/input")]


async def test_cart_is_transferred_edited_ordered_and_confirmed(
    admin: BuyerBrowser, monkeypatch: pytest.MonkeyPatch
) -> None:
    shop = admin.shop
    mill = admin.shop.node.context.member_id.hex()
    visitor, location = await start(shop)
    assert (location, await visitor.is_signed_in()) == ("/", False)
    assert "Harbor Canteen GmbH" in (await visitor.page("/")).text
    await visitor.add_to_cart((mill, "cheese", "1.5"), (mill, "screw", 200))
    for response in (await visitor.get("/cart/checkout"), await visitor.post("/cart/checkout", {})):
        assert response.headers["Location"] == "/cart/punchout"
    cart, canceled = (cxml.validate(value) for _name, value in await get_transfer_fields(visitor))
    paths = ("*/UnitPrice/Money", "*/UnitOfMeasure", "*/Classification", "*/Description")
    assert [(item.get("quantity"), *map(item.findtext, paths)) for item in cart.iter("ItemIn")] == [
        ("1.5", "20.00", "KGM", "50131800", "Gruyère <aged>"),
        ("200", "0.038", "EA", "", "Screw"),
    ]
    assert [cart.findtext(f".//{path}") for path in ("BuyerCookie", "Total/Money", "Tax/Money")] == [
        "c&1",
        "37.60",
        "3.54",
    ]
    assert (get_status(canceled), canceled.find(".//ItemIn")) == ("204 ", None)

    editor, location = await start(shop, "edit", cxml.copy_cart(cart))
    assert location == "/cart"
    assert cxml.copy_cart(cxml.validate((await get_transfer_fields(editor))[0][1])) == cxml.copy_cart(cart)
    inspector, location = await start(shop, "inspect", cxml.copy_cart(cart))
    assert (location, len(await get_transfer_fields(inspector))) == ("/cart/punchout", 1)
    await editor.post("/punchout/end", {})
    assert (await editor.get("/cart/punchout")).status == 404

    received: list[bytes] = []

    async def receive(request: web.Request) -> web.Response:
        received.append(await request.read())
        return web.Response(text='<cXML><Response><Status code="201" text="Accepted"/></Response></cXML>')

    async def wait_for_state(text: str) -> None:
        database = shop.node.context.database
        await wait_until(lambda: text in str(database.read(lambda tx: tx.jobs.list_latest(1, kind="punchout"))))

    app = web.Application()
    app.router.add_post("/", receive)
    runner = web.AppRunner(app)
    await runner.setup()
    try:
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        await change_connection(shop, outbound_url=f"http://localhost:{runner.addresses[0][1]}/")
        order = cxml.write_request(cxml.write_order(cxml.copy_cart(cart)))
        assert get_status(await post(shop, order)) == "200 Sent to 1 seller(s) as purchase 1."
        await wait_for_state("not allowed")
        assert not received, "a company cannot reach the node's local network"
        monkeypatch.setattr(connections, "OUTBOUND_POLICY", AddressPolicy(frozenset(AddressKind), strict=False))
        await admin.submit(f"{PATH}/retry")
        await wait_for_state("[]")
    finally:
        await runner.cleanup()
    assert cxml.validate(received[0]).find(".//OrderReference").get("orderID") == "4500"
    assert "Sent" in (await admin.page(PATH)).text
    assert (await shop.node.execute(ListOrders(side="seller"))).orders[0].total.minor == 3_210 + 904  # type: ignore[union-attr]


async def test_new_session_keeps_its_destination(admin: BuyerBrowser) -> None:
    visitor, _location = await start(admin.shop)
    await visitor.add_to_cart((admin.shop.node.context.member_id.hex(), "screw", 100))
    cart = decode_cart(visitor.jar[get_cart_cookie_name(admin.shop.node.context.member_id), "/cart"])
    assert (cart.country, cart.postcode, cart.near) == ("DE", "20457", "Hamburg")


async def test_buy_again_does_not_count_a_deposit_as_goods(admin: BuyerBrowser) -> None:
    mill = admin.shop.node.context.member_id.hex()
    items = cxml.write_item(1, mill, "milk", 6, "1") + cxml.write_item(2, mill, "DEPOSIT:milk", 6, "0.25")
    assert "Sent to 1" in get_status(await post(admin.shop, cxml.write_request(cxml.write_order(items))))
    page = html.fromstring((await admin.get("/account/company/orders/1")).text)
    assert page.xpath("//input[@name='add']/@value") == [f"{mill}:6:milk"]


async def test_third_party_samples_are_accepted(admin: BuyerBrowser) -> None:
    shop = admin.shop
    context = admin.shop.node.context
    for name, identity, secret, return_url in (
        ("PunchOutSetupRequest-coupa", "coupa-t", "test", "https://qa.coupahost.com/punchout"),
        ("PunchOutSetupRequest", "inbound@prominate-platform.com", "s3cr3t", "https://prominate-platform.com/hook-url"),
        ("OrderRequest", "inbound@prominate-platform.com", "coyote", ""),
    ):
        await change_connection(
            shop, identity, secret=connections.encrypt_secret(context, secret), return_urls=return_url
        )
        sample = (cxml.SAMPLES / f"{name}.xml").read_bytes()
        response = await post(shop, sample)
        assert get_status(response).startswith("200"), get_status(response)
        if return_url:
            assert (await BuyerBrowser(shop).get(urlsplit(response.findtext(".//URL")).path)).status == 303
    assert (await shop.node.execute(ListOrders(side="seller"))).orders == [], "the sample's deploymentMode is test"
    multipart = b"--x\r\nContent-Type: text/xml\r\n\r\n%b\r\n--x\r\n\r\nPDF\r\n--x--" % sample.replace(
        b'Mode="test"', b'Mode="production"'
    )
    assert get_status(await post(shop, multipart, "multipart/related; boundary=x")).startswith("450 Attached")
    multipart = multipart.replace(b"--x\r\n\r\nPDF\r\n", b"")
    assert "Sent to 1" in get_status(await post(shop, multipart, "multipart/related; boundary=x"))
    assert (await shop.node.execute(ListOrders(side="seller"))).orders[0].total.minor == 8_500  # type: ignore[union-attr]


async def test_bad_requests_get_a_status_and_a_reason(admin: BuyerBrowser) -> None:
    setup = cxml.write_request(cxml.write_setup())
    for document, expected in [
        (cxml.write_request("<ProfileRequest/>"), "200"),
        (setup.replace(cxml.SECRET, "guess"), "401 Wrong identity or shared secret"),
        (setup.replace(cxml.SECRET, ""), "401"),
        (
            setup.replace("buy.example/punchout", "evil.example"),
            "403 The return URL 'https://evil.example/4?x=1' is not",
        ),
        (
            '<!DOCTYPE cXML [<!ENTITY a SYSTEM "file:///etc/passwd">]>' + setup.replace("Test", "&a;"),
            "406 XML entities",
        ),
        ('<!DOCTYPE cXML SYSTEM "http://127.0.0.1:1/">' + setup.replace("Test", "&a;"), "406 XML entities"),
        ("<cXML>" + "<a>" * 100, "406 The document has too many"),
        (setup[:-9], "406 The document is not well-formed"),
        ("<cXML/>", "400 cXML has no Header"),
        (cxml.write_request("<InvoiceDetailRequest/>"), "450"),
        (
            cxml.write_request(cxml.write_setup("edit", cxml.write_item(1, "", "gone", 1, "1"))),
            "412 Line 1: no seller has",
        ),
    ]:
        assert get_status(await post(admin.shop, document)).startswith(expected)


async def test_oci_session_returns_the_cart_to_the_hook_url(admin: BuyerBrowser) -> None:
    visitor = BuyerBrowser(admin.shop)
    mill = admin.shop.node.context.member_id.hex()
    call = {"username": cxml.IDENTITY, "PASSWORD": cxml.SECRET, "HOOK_URL": cxml.RETURN_URL, "~OkCode": "ADDI"}
    for change, text in (
        ({"PASSWORD": "x"}, "Wrong identity"),
        ({"HOOK_URL": "https://evil.example"}, "not registered"),
    ):
        assert text in parse_page(await visitor.get(f"/punchout/oci?{urlencode(call | change)}"), 403).text
    await visitor.get((await visitor.post("/punchout/oci", call, Origin="https://buy.example")).headers["Location"])
    await visitor.add_to_cart((mill, "screw", 200))
    assert dict(await get_transfer_fields(visitor)) == {
        "~OkCode": "ADDI",
        "NEW_ITEM-DESCRIPTION[1]": "Screw",
        "NEW_ITEM-QUANTITY[1]": "200.000",
        "NEW_ITEM-UNIT[1]": "EA",
        "NEW_ITEM-PRICE[1]": "0.380",
        "NEW_ITEM-PRICEUNIT[1]": "10",
        "NEW_ITEM-CURRENCY[1]": "EUR",
        "NEW_ITEM-VENDORMAT[1]": "screw",
        "NEW_ITEM-EXT_PRODUCT_ID[1]": mill,
        "NEW_ITEM-LONGTEXT_1:132[]": "Screw (The Mill)",
    }
    await admin.submit(f"{PATH}/delete")
    assert (await visitor.get("/cart/punchout")).status == 404


async def test_session_and_order_use_the_contract_price(admin: BuyerBrowser) -> None:
    shop = admin.shop
    mill = admin.shop.node.context.member_id.hex()
    (connection,) = await shop.node.read(lambda tx: tx.table(PunchOutTable).list_connections(cxml.IDENTITY))
    company = await shop.node.read(lambda tx: tx.table(CompanyTable).get(connection.account_id))
    assert company is not None
    own_id = shop.node.context.member_id
    account = TradeAccountRow(own_id, company.customer_id, own_id, "Canteen", "approved", "Canteen")
    await shop.node.write(lambda tx: tx.table(TradeAccountTable).save(account))
    await shop.node.execute(ImportPriceList("Canteen", [PriceLine("1233244", 1, 177)], "EUR"))
    visitor, location = await start(
        shop, "create", "<SelectedItem><ItemID><SupplierPartID>1233244</SupplierPartID></ItemID></SelectedItem>"
    )
    assert "€1.77" in (await visitor.page(location)).text
    assert "€1.77" not in (await BuyerBrowser(shop).page(location)).text
    await visitor.add_to_cart((mill, "1233244", 2))
    cart = cxml.validate((await get_transfer_fields(visitor))[0][1])
    await post(shop, cxml.write_request(cxml.write_order(cxml.copy_cart(cart))))
    assert (await shop.node.execute(ListOrders(side="seller"))).orders[0].total.minor == 354  # type: ignore[union-attr]


async def test_order_reaches_the_seller_in_full_or_is_refused(admin: BuyerBrowser) -> None:
    shop = admin.shop
    visitor, _location = await start(shop, "create", "")
    await visitor.add_to_cart((shop.node.context.member_id.hex(), "1233244", 2))
    items = cxml.copy_cart(cxml.validate((await get_transfer_fields(visitor))[0][1]))
    items = items.replace("<ItemOut ", '<ItemOut requestedDeliveryDate="2999-02-28T00:00:00+01:00" ')
    header = (
        cxml.SHIP_TO.replace("ShipTo", "BillTo").replace("Dock 9", "Ledger Lane 1") + "<Comments>Ring twice</Comments>"
    )

    def write(extra: str, order_id: str = "1") -> str:
        return cxml.write_request(cxml.write_order(items, order_id).replace("</ShipTo>", f"</ShipTo>{extra}"))

    assert get_status(await post(shop, write(header.replace('"DE"', '"FR"')))).startswith("412")
    attachment = "<Attachment><URL>cid:drawing@example.org</URL></Attachment>"
    for extra in (f"<Comments>{attachment}</Comments>", f'<Extrinsic name="Drawing">{attachment}</Extrinsic>'):
        assert get_status(await post(shop, write(extra))).startswith("450")
    header = header.replace("twice", "twice" + attachment.replace("cid:drawing@", "https://"))
    await post(shop, write(header))
    assert get_status(await post(shop, write(header.replace("twice", "once")))).startswith("409")
    [summary] = (await shop.node.execute(ListOrders())).orders
    order = await shop.perform(rpc(GetOrder), order=summary.id)
    assert order["customer"]["billing_address"]["street"] == "Ledger Lane 1"
    assert (
        order["history"][-1]["text"] == "Comments: Ring twice https://example.org\nRequested delivery date: 2999-02-28"
    )
    await shop.node.execute(SetDeliveryDays(order["shipping_method"]["name"], (1,), time_zone="UTC"))
    assert get_status(await post(shop, write("", "2"))).startswith("412")
