"""Purchase orders by cXML: the split among sellers, bad input, and the documents that go back."""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path
from typing import Any

import msgspec
import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.features import get_modules
from coopnode.modules.companies import registration, removal, transfer
from coopnode.modules.companies.tables import CompanyRole, CompanyTable
from coopnode.modules.punchout import carts, cxml_reader, notices, purchase_orders
from coopnode.modules.punchout import service as connections
from coopnode.modules.punchout.models import PunchOutError
from coopnode.modules.punchout.service import ConnectionSettings
from coopnode.modules.punchout.tables import PunchOutConnectionRow, PunchOutTable
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.job_runner import record_result
from coopnode.node.runtime.registry import get_job_kind
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.webhooks.deliveries import SignedRequest
from tests.modules.companies.company_environment import ADMIN, RITA, CompanyEnvironment, create_company_environment
from tests.support import cxml
from tests.support.companies import add_company_user, get_user
from tests.support.module_hooks import list_obligations
from tests.support.order_environment import FLOUR
from tests.support.rpc import rpc

OK = b'<cXML><Response><Status code="200" text="OK"/></Response></cXML>'
SETTINGS = ConnectionSettings(cxml.IDENTITY, cxml.RETURN_URL, cxml.SECRET, "https://buy.example/cxml")


@pytest.fixture
def env(tmp_path: Path) -> Iterator[CompanyEnvironment]:
    """Besides Anna's flour (2.50 with 7 %), Cleo sells milk (1.00 net, deposit 0.25) and ships for 5.95 with 19 %."""
    env = create_company_environment(tmp_path, ("cleo",))
    milk = {"title": "Milk", "price_minor": 100, "deposit_minor": 25, "tax_included": False, "tax_bp": 1_900}
    env.shop.net.run_operation("cleo", rpc(AddListing), sku="milk", listing=FLOUR | milk, quantity_milli=50_000)
    env.shop.net.run_operation("cleo", rpc(SetShippingMethod), name="van", fee_minor=595, currency="EUR")
    env.call(connections.save_connection, env.user_ids[ADMIN], SETTINGS)
    yield env
    env.shop.net.close()


def write_items(env: CompanyEnvironment, *changes: tuple[Any, ...]) -> str:
    anna, cleo = (env.shop.net[name].member_id.hex() for name in ("anna", "cleo"))
    rows: dict[int, tuple[Any, ...]] = {
        10: (anna, "flour", 4, "2.3364"),
        20: (cleo, "milk", 6, "1.00"),
        30: (cleo, "DEPOSIT:milk", 6, "0.25"),
        40: (cleo, "SHIPPING:van", 1, "5.00"),
        50: (anna, "flour", 2, "2.34"),
    }
    for number, *fields in changes:
        rows[number] = (rows[number][0], *fields) if fields else ()
    return "".join(cxml.write_item(number, *row) for number, row in rows.items() if row)


def send(env: CompanyEnvironment, items: str, kind: str = "new", payload_id: str = "1@buy.example") -> str:
    return send_document(env, cxml.write_request(cxml.write_order(items, kind=kind), payload_id=payload_id))


def send_document(env: CompanyEnvironment, document: str) -> str:
    envelope, _secret, element = cxml_reader.read_request(cxml_reader.parse_document(document.encode()))
    return env.act(purchase_orders.receive_order, env.company, cxml_reader.read_order(element, envelope), {})


def attempt(env: CompanyEnvironment, response: bytes) -> bytes | None:
    """Deliver the next due document with this response, and return its body."""
    now_ms = env.call(lambda _tx, context: context.env.now_ms())
    job = env.call(lambda tx, _context: tx.jobs.get_next_due("punchout", str(env.company.account_id), now_ms, ()))
    if job is None:
        return None
    request: SignedRequest = env.call(notices.build_request, job)
    env.call(lambda tx, _: record_result(tx, get_job_kind(job.kind), job, notices.check_response(response), now_ms))
    return request.body


def take_documents(env: CompanyEnvironment) -> list[Any]:
    return [cxml.validate(body) for body in iter(lambda: attempt(env, OK), None)]


def list_statuses(*documents: Any) -> list[tuple[str, str, str]]:
    statuses = (status for document in documents for status in document.iter("ConfirmationStatus"))
    return sorted((row.getparent().get("lineNumber"), row.get("type"), row.get("quantity")) for row in statuses)


@cxml.needs_cxml_files
def test_order_is_split_confirmed_shipped_and_updated(env: CompanyEnvironment) -> None:
    assert send(env, write_items(env)) == "Sent to 2 seller(s) as purchase 1."
    (sale,) = env.list_sales()
    assert (sale["status"], sale["total"]["minor"], sale["purchase_order_number"]) == ("accepted", 1_500, "4500")
    assert sale["customer"]["shipping_address"]["name"] == "Canteen, Gate 2"
    assert env.shop.list_orders("cleo", side="seller")["orders"][0]["total"]["minor"] == round(750 * 1.19) + 1 + 595
    confirmations = take_documents(env)
    assert list_statuses(*confirmations) == [
        *(("10", "accept", "4"), ("20", "accept", "6"), ("30", "accept", "6"), ("40", "accept", "1")),
        ("50", "detail", "2"),  # the price had been rounded up
    ]
    first = next(document for document in confirmations if document.find(".//*[@lineNumber='10']") is not None)
    assert [
        first.findtext(f"Header/{path}") for path in ("To/*/Identity", "From/*/Identity", "Sender/*/SharedSecret")
    ] == [
        cxml.IDENTITY,
        "coop",
        cxml.SECRET,
    ]
    assert first.find(".//OrderReference/DocumentReference").get("payloadID") == "1@buy.example"

    env.shop.send_event("anna", sale["id"], "shipment", lines=[[0, 5]], carrier="Müller & Co", tracking_number="7")
    env.shop.send_event("anna", sale["id"], "cancel")
    notice, update = take_documents(env)
    assert [(row.get("lineNumber"), row.get("quantity")) for row in notice.iter("ShipNoticeItem")] == [
        ("10", "4"),
        ("50", "1"),
    ]
    assert notice.findtext(".//CarrierIdentifier") == "Müller & Co"
    assert list_statuses(update) == [("10", "accept", "4"), ("50", "detail", "1"), ("50", "reject", "1")]
    assert update.find(".//ConfirmationHeader/DocumentReference").get("payloadID") == first.get("payloadID")
    env.shop.send_event("anna", sale["id"], "comment", text="Thanks")
    assert take_documents(env) == []
    with pytest.raises(PunchOutError, match="already shipped"):
        send(env, write_items(env), "delete")


@cxml.needs_cxml_files
def test_repeated_changed_and_canceled_orders(env: CompanyEnvironment) -> None:
    send(env, write_items(env))
    assert "already been received" in send(env, write_items(env), payload_id="2@buy.example")
    for kind in ("new", "update"):
        with pytest.raises(PunchOutError, match="other content") as caught:
            send(env, write_items(env, (10, "flour", 5, "2.3364")), kind)
        assert caught.value.code == 409
    assert [sale["total"]["minor"] for sale in env.list_sales()] == [1_500]
    take_documents(env)
    assert {send(env, write_items(env), "delete") for _ in range(2)} == {"The order is canceled."}
    assert env.list_sales()[0]["status"] == "canceled"
    assert {kind for _line, kind, _quantity in list_statuses(*take_documents(env))} == {"reject"}
    assert "already been received" in send(env, write_items(env)), "a late retry of the first document"
    with pytest.raises(PunchOutError, match="was canceled"):
        send(env, write_items(env), payload_id="3@buy.example")


def test_order_resent_after_a_restore_is_placed_once(env: CompanyEnvironment) -> None:
    """No continuous backup has the purchase here, so only the seller's copy prevents a second order."""
    net = env.shop.net
    post = env.shop.post
    items = write_items(env)
    net.back_up("bert", "backup")
    net.start("bert")
    net.connect("bert")
    send(env, items)
    net.stop("bert")
    net.restore("bert", "backup")
    net.get_data_dir("bert").high_water.unlink()
    net.start("bert")
    with pytest.raises(PunchOutError, match="recovering"):
        send(env, items)
    net.connect("bert")
    net.clock.tick(1)
    send(env, items)
    post.run_maintenance("bert")
    assert [sale["total"]["minor"] for sale in env.list_sales()] == [1_500]


def test_address_and_shipping_are_never_guessed(env: CompanyEnvironment) -> None:
    order = cxml.write_request(cxml.write_order(write_items(env, (40,))))

    def with_shipping(currency: str) -> str:
        return order.replace("</ShipTo>", f'</ShipTo><Shipping><Money currency="{currency}">5</Money></Shipping>')

    test_order = with_shipping("EUR").replace("<Request>", '<Request deploymentMode="test">')
    for document, message in [
        (order.replace(cxml.SHIP_TO, '<ShipTo><Address addressID="7"/></ShipTo>'), "needs a PostalAddress"),
        (with_shipping("JPY"), "same currency"),
        (test_order.replace("20457", ""), "address is incomplete"),
    ]:
        with pytest.raises((PunchOutError, InvalidInputError), match=message):
            send_document(env, document)
    assert "is valid" in send_document(env, test_order)
    assert env.list_sales() == []
    assert "Sent to 2" in send_document(env, with_shipping("EUR"))


def test_nothing_is_ordered_unless_every_line_is_covered(env: CompanyEnvironment) -> None:
    for change, message in [
        ((20, "milk", 6, "0.95"), "Line 20: 'milk' now costs 1.00 EUR net, not 0.95"),
        ((20, "milk", 6, "1.00", "LTR"), "sold in EA, not in LTR"),
        ((10, "flour", 60, "2.34"), r"limited stock\); possible: 50"),
        ((10, "rye", 1, "9"), "unknown sku"),
        ((30,), "needs 6 of 'DEPOSIT:milk'"),
        ((40,), "Shipping costs 5.00"),
        ((40, "SHIPPING:drone", 1, "9"), "does not apply"),
        ((10, "flour", "1,5", "2.34"), "must be a number"),
        ((10, "flour", 0, "2.34"), "quantity must be above 0"),
    ]:
        with pytest.raises(PunchOutError, match=message):
            send(env, write_items(env, change))
    assert env.list_sales() == []
    assert "Sent to 2" in send(env, write_items(env), "update")


@cxml.needs_cxml_files
def test_price_that_the_home_node_does_not_know_yet_is_not_ordered(env: CompanyEnvironment) -> None:
    anna = env.shop.net["anna"].context
    anna.database.write(lambda tx: rpc(AddListing)(tx, anna, sku="flour", listing=FLOUR | {"price_minor": 300}))
    send(env, write_items(env, (20,), (30,), (40,), (50,)))
    assert env.list_sales()[0]["status"] == "quoted"
    assert list_statuses(*take_documents(env)) == [("10", "unknown", "4")]


def test_documents_are_retried_unchanged_and_in_order(env: CompanyEnvironment) -> None:
    send(env, write_items(env, (20,), (30,), (40,)))
    env.shop.send_event("anna", env.list_sales()[0]["id"], "shipment")
    bodies = []
    for result in (OK.replace(b"200", b"503"), b"<html/>"):
        bodies.append(attempt(env, result))
        assert attempt(env, result) is None
        env.shop.net.clock.tick(10)
    bodies.append(attempt(env, OK.replace(b"200", b"401")))
    env.shop.net.clock.tick(24 * 60)
    assert attempt(env, OK) is None, "a 4xx status is final, and the ship notice keeps waiting"
    env.call(lambda tx, _context: tx.table(PunchOutTable).requeue(env.company.account_id))
    bodies.append(attempt(env, OK))
    assert len(set(bodies)) == 1
    assert b"<ShipNoticeRequest>" in (attempt(env, OK) or b"")


def test_settings_are_checked_and_deleted_with_the_company(env: CompanyEnvironment) -> None:
    for fields, message in [
        ({"secret": "short"}, "at least 12"),
        ({"return_urls": "javascript:alert(1)"}, "URLs such as"),
        ({"outbound_url": "http://buy.example/"}, "public URL"),
        ({"outbound_url": "https://169.254.169.254/"}, "public URL"),
    ]:
        settings = ConnectionSettings(**({"identity": "a", "return_urls": cxml.RETURN_URL} | fields))
        with pytest.raises(InvalidInputError, match=message):
            env.call(connections.save_connection, env.user_ids[ADMIN], settings)
    with pytest.raises(NodeError, match="Administrator"):
        env.call(connections.save_connection, env.user_ids[RITA], SETTINGS)
    env.call(lambda tx, _context: registration.save_cost_center(tx, env.company.account_id, "K7"))
    charge = '<Distribution><Accounting><AccountingSegment id="K7"/></Accounting></Distribution></ItemOut>'
    send(env, write_items(env).replace("</ItemOut>", charge, 1))
    assert (
        env.call(lambda tx, _context: tx.table(CompanyTable).find_purchase(env.company.account_id, 1)).cost_center
        == "K7"
    )
    env.act(transfer.close_company, env.user_ids[ADMIN])
    with pytest.raises(PunchOutError, match="Wrong identity"):
        env.call(connections.authenticate, cxml.IDENTITY, cxml.SECRET)


def test_order_sent_again_after_a_move_is_refused(env: CompanyEnvironment) -> None:
    send(env, write_items(env))
    data = env.call(transfer.export_company, env.user_ids[ADMIN])
    env.home = "cleo"
    archive = msgspec.msgpack.decode(data, type=transfer.CompanyArchive)
    env.company = env.act(transfer.import_company, env.call(get_user, ADMIN).user_id, archive)
    with pytest.raises(PunchOutError, match="previous site"):
        send(env, write_items(env))
    assert len(env.list_sales()) == 1


def test_return_url_must_be_below_a_registered_one() -> None:
    connection = PunchOutConnectionRow(1, "", b"", "https://buy.example/punchout", "", b"")
    for url in ("https://buy.example/punchout", "https://BUY.example:443/punchout/4?to=x"):
        assert connections.is_registered_url(connection, url)
    for url in (
        *("http://buy.example/punchout", "https://buy.example:8443/punchout", "https://buy.example/punchout2"),
        *("https://buy.example.evil.example/punchout", "https://buy.example@evil.example/punchout"),
        *("https://evil.example\\@buy.example/punchout", "https://buy.example/punchout/%2e%2e/redirect", ""),
    ):
        assert not connections.is_registered_url(connection, url), url


def test_rounding_is_tolerated_only_up_to_one_percent() -> None:
    assert carts.is_price_covered(Decimal("2.3349"), Decimal("2.33"), "EUR")
    assert not carts.is_price_covered(Decimal("2.3364"), Decimal("2.33"), "EUR")
    assert not carts.is_price_covered(Decimal("10"), Decimal("9.995"), "EUR"), "that is not 10 rounded"
    assert carts.is_price_covered(Decimal("2.3349"), Decimal("2.3300"), "EUR")
    assert not carts.is_price_covered(Decimal("0.0249"), Decimal("0.02"), "EUR")


def test_open_orders_are_obligations_and_are_deleted_with_the_company(env: CompanyEnvironment) -> None:
    context = env.shop.net["bert"].context
    assert list_obligations(context, "punchout") == ["Connected procurement systems: 1"]
    send(env, write_items(env))
    assert list_obligations(context, "punchout") == ["Connected procurement systems: 1", "Open orders: 2"]
    env.act(transfer.close_company, env.user_ids[ADMIN])
    assert list_obligations(context, "punchout") == []
    assert env.call(lambda tx, _: tx.table(PunchOutTable).get_connection(env.company.account_id)) is None
    assert attempt(env, b"") is None


def test_secret_is_revoked_without_enabling_the_module(env: CompanyEnvironment) -> None:
    module = get_modules()["punchout"]
    env.call(lambda tx, _: tx.modules.disable(module))
    env.call(add_company_user, env.company, "next@canteen.example", CompanyRole.ADMINISTRATOR)
    env.call(removal.remove_user, env.company.account_id, ADMIN)
    with pytest.raises(PunchOutError):
        env.call(connections.authenticate, SETTINGS.identity, SETTINGS.secret)
    assert not env.call(lambda tx, _: tx.modules.is_enabled(module))
