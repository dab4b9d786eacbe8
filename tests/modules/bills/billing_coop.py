"""A co-op whose members bill each other for commissions and fees."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from coopnode.modules.bank import operations as bank
from coopnode.modules.bank.csv_reader import CsvLayout
from coopnode.modules.bank.reader import read_statements
from coopnode.modules.bank.rpc_schemas import ImportBankStatements
from coopnode.modules.bills import operations
from coopnode.modules.bills.rpc_schemas import ExportBill, IssueBill, ListBills, SetCoopDetails
from coopnode.modules.storefronts.rpc_schemas import GrantLicense
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders import buyer_automation
from coopnode.shop.treasury.rpc_schemas import SetTreasuryAccount
from tests.shop.treasury.treasury_coop import FLOUR, appoint_treasurer, publish_all_accounts, set_policy
from tests.support.bank_files import camt, camt_entry
from tests.support.members import built_once
from tests.support.order_environment import INVOICE_SETTINGS, OrderEnvironment, create_environment
from tests.support.rpc import rpc

MONTH = "2027-01"
COOP_IBAN = "DE02120300000000202051"
PARTY = {"name": "Mill GmbH", "address": "Elm 3", "postcode": "10115", "city": "Berlin", "country": "DE"}
CONTACT = {"vat_id": "DE136695976", "email": "office@example.org", "phone": "+49 30 123456"}


@built_once
def open_coop(directory: Path) -> OrderEnvironment:
    env = create_environment(directory, others=("cara",))
    set_policy(env.net, "fee_bp", 595)
    appoint_treasurer(env.net, "cara")
    env.post.execute("anna", rpc(AddListing), sku="rye", listing=FLOUR, quantity_milli=100_000)
    env.post.execute("anna", rpc(GrantLicense), commission_bp=1_190)
    env.post.execute("bert", rpc(SetInvoiceSettings), **INVOICE_SETTINGS | CONTACT)
    env.post.execute("cara", rpc(SetTreasuryAccount), account={"name": "Co-op", "iban": COOP_IBAN, "bic": ""})
    env.post.execute("cara", rpc(SetCoopDetails), **PARTY | CONTACT | {"name": "Valley eG", "address": "Hall 1"})
    return env


def sell(env: OrderEnvironment, *, is_direct: bool = True, referrer: str = "bert", buyer: str = "cara") -> str:
    def place_order(tx: Transaction, context: NodeContext) -> str:
        via = {"referrer": {"member": env.net[referrer].member_id, "storefront": "corner"}}
        limit = buyer_automation.PriceLimit(30_000, "EUR")
        return buyer_automation.request_quote(
            MessageBox(tx, context),
            env.net["anna"].member_id,
            [("rye", 20)],
            via,
            {},
            bytes(16),
            seat=0,
            price_limit=limit,
        ).hex()

    env.send_event("anna", order := env.post.execute(buyer, place_order), "shipment")
    env.send_event(buyer, order, "receive")
    if is_direct:
        env.send_event("anna", order, "confirm_payment")
    publish_all_accounts(env.post)
    return str(order)


def get_bill(env: OrderEnvironment, name: str) -> Any:
    return env.post.execute(name, rpc(ListBills), period=MONTH)["bills"][0]


def issue(env: OrderEnvironment, issuer: str, **fields: Any) -> str:
    (number,) = env.post.execute(issuer, rpc(IssueBill), reference=get_bill(env, issuer)["reference"], **fields)[
        "numbers"
    ]
    return str(number)


def download(env: OrderEnvironment, name: str, number: str, file_format: Any = "ubl") -> bytes:
    context = env.net[name].context
    request = ExportBill(number, file_format)
    return context.database.read(lambda tx: operations.export_bill(tx, context, request)).content


def pay(env: OrderEnvironment, name: str, minor: int, text: str, account: str = "") -> None:
    account = account or (COOP_IBAN if name == "cara" else INVOICE_SETTINGS["iban"])
    request = ImportBankStatements(read_statements(camt(camt_entry(minor, text), account=account), CsvLayout()))
    env.post.execute(name, lambda tx, context: bank.import_statements(tx, context, request))
