"""Check UBL order documents against the schemas, the Peppol examples and our own importer."""

from __future__ import annotations

import tarfile
from pathlib import Path
from xml.etree import ElementTree
from xml.etree.ElementTree import Element

import pytest
from lxml import etree

from coopnode.common.i18n import use_locale
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.imports.models import ImportedListing
from coopnode.shop.invoices import builder, files, layout, parties
from coopnode.shop.invoices.models import DocumentFormat, OrderDocument
from tests.protocol.order_harness import START_MS, OrderHarness
from tests.shop.invoices import en16931_rules
from tests.support.import_files import read_listings

SHARED = Path(__file__).parents[3].parent / "shared" / "data"
BUYER, SELLER = OrderSide
DAY_MS = 86_400_000
COMPANY = {
    "name": "Mill GmbH",
    "address": "Mill Street 1\nYard",
    "postcode": "10115",
    "city": "Berlin",
    "country": "DE",
    "email": "mill@mill.example",
    "phone": "+49 30 1",
    "vat_id": "DE136695976",
    "tax_number": "12/345/67890",
    "registration": "HRB 1",
}
CUSTOMER = {"name": "Ada", "address": "Elm 3\n2nd floor\nleft", "postcode": "1010", "city": "Wien", "country": "AT"}
LINES = [
    {
        "sku": "flour",
        "title": "Flour & <rye>",
        "quantity": 6,
        "unit_price_minor": 250,
        "tax_bp": 700,
        "gtin": "4006381333931",
        "unit": "KGM",
        "list_price_minor": 280,
        "tier_quantity": 5,
    },
    {"sku": "soap", "title": "Soap", "quantity": 2, "unit_price_minor": 11_903, "tax_bp": 1_900},
    {"sku": "book", "title": "Book", "quantity": 1, "unit_price_minor": 1_000, "tax_bp": 0, "tax_included": False},
    {
        "sku": "gift",
        "title": "Something",
        "quantity": 1,
        "unit_price_minor": 100,
        "tax_category": "E",
        "exemption_reason": "Gift",
    },
]
SHIPPING_METHOD = {"name": "parcel", "kind": "ship", "fee_minor": 590, "tax_bp": 700}


@pytest.fixture(scope="module")
def invoiced_order() -> OrderHarness:
    """Return an order with two shipments, one invoice and one return."""
    scenario = OrderHarness()
    scenario.place_order(LINES, SHIPPING_METHOD, purchase_order_number="PO 17", text="Ring twice")
    account = {"name": "Mill GmbH", "iban": "DE89370400440532013000", "bic": "COBADEFFXXX"}
    invoice = {"number": "2027-00001", "issued_ms": START_MS, "due_ms": START_MS + 14 * DAY_MS, "account": account}
    for event, fields in (
        (
            "shipment",
            {"shipment": 1, "status": "shipped", "lines": [[0, 4], [1, 2]], "carrier": "DHL", "tracking_number": "123"},
        ),
        ("invoice", {**invoice, "seller": COMPANY, "text": "Thank you"}),
        ("shipment", {"shipment": 2, "status": "ready"}),
        ("receive_return", {"lines": [[0, 2]]}),
        ("credit_note", {"number": "2027-00002", "invoice": "2027-00001", "issued_ms": START_MS, "seller": COMPANY}),
    ):
        assert scenario.send(SELLER, event, **fields) is None
    return scenario


def export_documents(scenario: OrderHarness) -> dict[str, str]:
    """Return the XML of every order document, keyed by file name."""
    order = scenario.order
    seller = parties.parse_party(COMPANY, member="ab" * 20)
    both = builder.DocumentParties(
        seller, parties.parse_party(CUSTOMER, member="cd" * 20), parties.parse_party(CUSTOMER)
    )
    invoices = {issued.number: issued for issued in (*order.invoices, *order.credit_notes)}
    exported = {}
    for kind, number in builder.list_documents(order):
        if kind in ("invoice", "credit-note"):
            document: OrderDocument = builder.build_invoice(order, bytes(16), invoices[number], both)
        else:
            document = builder.build_document(order, bytes(16), kind, number, both)
        name = files.get_filename(kind, order.number or "00000000", number, DocumentFormat.UBL)
        exported[name] = files.render_file(document, DocumentFormat.UBL).decode()
    return exported


def test_order_has_expected_documents(invoiced_order: OrderHarness) -> None:
    assert list(export_documents(invoiced_order)) == [
        "order-2027-00001.xml",
        "confirmation-2027-00001.xml",
        "packing-slip-2027-00001-1.xml",
        "packing-slip-2027-00001-2.xml",
        "invoice-2027-00001.xml",
        "credit-note-2027-00002.xml",
    ]


def test_documents_match_ubl_schemas(
    invoiced_order: OrderHarness, partial_order: OrderHarness, tmp_path_factory: pytest.TempPathFactory
) -> None:
    archive_path = SHARED / "ubl21-xsd.tar.gz"
    if not archive_path.exists():
        pytest.skip("shared: the UBL 2.1 schemas are not available")
    directory = tmp_path_factory.mktemp("ubl")
    with tarfile.open(archive_path) as archive:
        archive.extractall(directory, filter="data")
    for xml in (*export_documents(invoiced_order).values(), *export_documents(partial_order).values()):
        document = etree.fromstring(xml.encode())
        name = etree.QName(document).localname
        etree.XMLSchema(etree.parse(directory / "maindoc" / f"UBL-{name}-2.1.xsd")).assertValid(document)


def collect_paths(element: Element, parent_path: str = "") -> set[str]:
    """Return the paths of an element and all its descendants."""
    path = f"{parent_path}/{element.tag.rpartition('}')[2]}"
    return {path}.union(*(collect_paths(child, path) for child in element))


@pytest.mark.parametrize(("kind", "official"), [("order", "Order"), ("confirmation", "OrderResponse")])
def test_documents_use_only_elements_from_peppol_examples(
    partial_order: OrderHarness, kind: str, official: str
) -> None:
    example = SHARED / f"peppol_{official}_Example.xml"
    if not example.exists():
        pytest.skip("shared: the Peppol examples are not available")
    ours = ElementTree.fromstring(export_documents(partial_order)[f"{kind}-2027-00001.xml"])
    theirs = ElementTree.parse(example).getroot()
    assert collect_paths(ours) <= collect_paths(theirs)
    for name in ("cbc:CustomizationID", "cbc:ProfileID"):
        expected = theirs.findtext(name, "", en16931_rules.NS).replace("order_only", "ordering")
        assert ours.findtext(name, "", en16931_rules.NS) == expected


@pytest.fixture(scope="module")
def partial_order() -> OrderHarness:
    """Return an order that the seller accepted only in part."""
    scenario = OrderHarness()
    scenario.place_order(LINES[:3], SHIPPING_METHOD, accepted_lines=[[0, 6], [1, 1]])
    return scenario


def test_confirmation_lists_accepted_quantities(invoiced_order: OrderHarness, partial_order: OrderHarness) -> None:
    full = ElementTree.fromstring(export_documents(invoiced_order)["confirmation-2027-00001.xml"])
    assert full.findtext("cbc:OrderResponseCode", "", en16931_rules.NS) == "AP"
    assert full.findall("cac:OrderLine", en16931_rules.NS) == []
    partial = ElementTree.fromstring(export_documents(partial_order)["confirmation-2027-00001.xml"])
    assert partial.findtext("cbc:OrderResponseCode", "", en16931_rules.NS) == "CA"
    lines = partial.findall("cac:OrderLine/cac:LineItem", en16931_rules.NS)
    statuses = [
        [line.findtext(f"cbc:{name}", "", en16931_rules.NS) for name in ("LineStatusCode", "Quantity")]
        for line in lines
    ]
    assert statuses == [["5", "6"], ["3", "1"], ["7", "0"]]


def test_rejected_order_has_rejection_code() -> None:
    scenario = OrderHarness()
    scenario.place_order(LINES, SHIPPING_METHOD, accepts=False)
    scenario.send(SELLER, "reject", reason="The mill has burnt down.")
    response = ElementTree.fromstring(
        next(text for name, text in export_documents(scenario).items() if "confirm" in name)
    )
    assert response.findtext("cbc:OrderResponseCode", "", en16931_rules.NS) == "RE"
    assert response.findtext("cbc:Note", "", en16931_rules.NS) == "The mill has burnt down."


def test_despatch_advice_lists_outstanding_quantities(invoiced_order: OrderHarness) -> None:
    first, second = (
        ElementTree.fromstring(export_documents(invoiced_order)[f"packing-slip-2027-00001-{number}.xml"])
        for number in (1, 2)
    )
    names = ("DeliveredQuantity", "OutstandingQuantity")
    quantities = [
        [line.findtext(f"cbc:{name}", "", en16931_rules.NS) for name in names]
        for shipment in (first, second)
        for line in shipment.iterfind("cac:DespatchLine", en16931_rules.NS)
    ]
    assert quantities == [["4", "2"], ["2", ""], ["2", ""], ["1", ""], ["1", ""]]
    assert first.findtext(".//cbc:TrackingID", "", en16931_rules.NS) == "123"


def test_invoice_and_credit_note_totals_are_consistent(invoiced_order: OrderHarness) -> None:
    order = invoiced_order.order
    documents = export_documents(invoiced_order)
    for name, document in (
        ("invoice-2027-00001.xml", order.invoices[0]),
        ("credit-note-2027-00002.xml", order.credit_notes[0]),
    ):
        assert en16931_rules.find_violations(documents[name]) == []
        payable = ElementTree.fromstring(documents[name]).findtext(".//cbc:PayableAmount", "", en16931_rules.NS)
        assert payable == f"{document.total.total_minor / 100:.2f}"
    credit = ElementTree.fromstring(documents["credit-note-2027-00002.xml"])
    reference = credit.findtext("cac:BillingReference/cac:InvoiceDocumentReference/cbc:ID", "", en16931_rules.NS)
    assert reference == "2027-00001"


def test_importer_recovers_listings_from_documents(invoiced_order: OrderHarness, tmp_path: Path) -> None:
    for name in ("invoice-2027-00001.xml", "order-2027-00001.xml"):
        file = tmp_path / name
        file.write_text(export_documents(invoiced_order)[name], "utf-8")
        listings = [item for item in read_listings(file) if isinstance(item, ImportedListing)]
        assert [item.sku for item in listings] == ["flour", "soap", "book", "gift"]
        assert listings[0].listing == {
            "title": "Flour & <rye>",
            "gtin": "4006381333931",
            "price_minor": 280,
            "currency": "EUR",
            "tax_bp": 700,
            "tax_included": True,
            "unit": "KGM",
        }
        assert [item.listing["price_minor"] for item in listings[1:]] == [11_903, 1_000, 100]


def test_out_of_range_due_date_is_omitted() -> None:
    scenario = OrderHarness()
    scenario.place_order(LINES, SHIPPING_METHOD)
    assert scenario.send(SELLER, "invoice", number="1", issued_ms=START_MS, due_ms=2**53) is None
    assert "DueDate" not in export_documents(scenario)["invoice-1.xml"]


def test_pdf_tells_the_two_order_numbers_apart(invoiced_order: OrderHarness) -> None:
    order = invoiced_order.order
    customer = parties.parse_party(CUSTOMER)
    both = builder.DocumentParties(parties.parse_party(COMPANY), customer, customer)
    with use_locale("de"):
        facts = layout.build_layout(builder.build_invoice(order, bytes(16), order.invoices[0], both)).facts
    assert ("Ihre Bestellnummer", "PO 17") in facts
