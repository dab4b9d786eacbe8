"""RPC operations for contract price lists."""

from __future__ import annotations

import tempfile
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from hashlib import sha256
from pathlib import Path

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError, parsing_input, truncate_input
from coopnode.modules.trade_accounts.price_lists import contracts, files, handlers
from coopnode.modules.trade_accounts.price_lists import rpc_schemas as schemas
from coopnode.modules.trade_accounts.price_lists.tables import PriceListRow, PriceListTable
from coopnode.modules.trade_accounts.tables import TradeAccountTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance.proposal_builder import resolve_member
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol import validation
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.catalog.records import LISTING
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.fields import validate_currency
from coopnode.protocol.limits import MAX_NAME_BYTES
from coopnode.protocol.orders import price_lists
from coopnode.protocol.orders.price_lines import PriceLine
from coopnode.protocol.orders.price_lists import MAX_LINES_PER_SKU, MAX_PRICE_LINES
from coopnode.protocol.orders.trade_accounts import AccountStatus
from coopnode.shop.imports.code_tables import InvalidRowsError

_MAX_EXAMPLES = 5


def import_list(tx: Transaction, context: NodeContext, request: schemas.ImportPriceList) -> schemas.PriceListView:
    """Create a price list or replace its lines. Raises InvalidInputError."""
    row = _save_lines(tx, context, request.name, request.currency, request.tax_included, request.lines)
    if request.customers is not None:
        tx.table(PriceListTable).set_customers(row.list_id, _parse_customers(tx, context, request.customers))
    return _send_list(tx, context, row)


def upload_list(tx: Transaction, context: NodeContext, request: schemas.UploadPriceList) -> schemas.PriceListView:
    """Import CSV text. A list keeps its currency and tax basis unless the text states them. Raises NodeError."""
    previous = tx.table(PriceListTable).get(context.member_id, " ".join(request.name.split()))
    with tempfile.TemporaryDirectory(prefix="coopnode-") as directory:
        file = Path(directory) / "API upload"
        file.write_bytes(request.content.encode())
        try:
            parsed = files.read_price_list(file, (previous or context.config).currency)
        except InvalidRowsError as error:
            problems = "; ".join(row.translate() for row in error.rows)
            raise InvalidInputError("Nothing was changed. Invalid rows: {problems}.", problems=problems) from error
    tax_included = parsed.tax_included
    if tax_included is None and previous is not None:
        tax_included = previous.tax_included
    return import_list(
        tx,
        context,
        schemas.ImportPriceList(request.name, parsed.lines, parsed.currency, tax_included, request.customers),
    )


def set_customers(
    tx: Transaction, context: NodeContext, request: schemas.SetPriceListCustomers
) -> schemas.PriceListView:
    """Replace the customers that a list names. Raises InvalidInputError."""
    row = tx.table(PriceListTable).get(context.member_id, " ".join(request.name.split()))
    row = row or _save_lines(tx, context, request.name, context.config.currency, None, [])
    tx.table(PriceListTable).set_customers(row.list_id, _parse_customers(tx, context, request.customers))
    return _send_list(tx, context, row)


def add_line(tx: Transaction, context: NodeContext, request: schemas.AddPriceListLine) -> schemas.PriceListView:
    """Add or replace one line. Raises NotFoundError or InvalidInputError."""
    row = _require_list(tx, context, request.name)
    with parsing_input("cells"):
        added = files.PriceLineParser(row.currency, None).parse(request.cells)
    lines = {files.get_line_key(line): line for line in (*tx.table(PriceListTable).list_lines(row.list_id), added)}
    return _send_list(
        tx, context, _save_lines(tx, context, row.name, row.currency, row.tax_included, [*lines.values()])
    )


def remove_list(tx: Transaction, context: NodeContext, request: schemas.RemovePriceList) -> schemas.PriceListOverview:
    """Remove a list or one of its lines. Raises NodeError."""
    row = _require_list(tx, context, request.name)
    mailbox = MessageBox(tx, context)
    if request.updated_at_ms not in (None, row.version):
        raise NodeError("This price list has changed in the meantime. Check it and try again.")
    if request.line is None:
        tx.table(PriceListTable).delete(row.list_id)
    elif 1 <= request.line <= row.line_count:
        lines = tx.table(PriceListTable).list_lines(row.list_id)
        del lines[request.line - 1]
        _save_lines(tx, context, row.name, row.currency, row.tax_included, lines)
    else:
        raise NotFoundError("This price list has no line {number}.", number=request.line)
    handlers.send_changes(mailbox, row.name)
    return list_lists(tx, context, schemas.ListPriceLists())


def list_lists(tx: Transaction, context: NodeContext, request: schemas.ListPriceLists) -> schemas.PriceListOverview:
    """Return this member's lists, and those that it has received for itself."""
    own_id = context.member_id
    names = _load_customer_names(tx, context)
    return schemas.PriceListOverview(
        build_views(tx, context, tx.table(PriceListTable).list_by_seller(own_id), as_seller=True),
        build_views(tx, context, contracts.list_customer_lists(tx, own_id, own_id), as_seller=False),
        sorted(
            (schemas.PriceListCustomer(key.hex(), name) for key, name in names.items()),
            key=lambda row: row.name.casefold(),
        ),
        context.config.currency,
    )


def show_list(tx: Transaction, context: NodeContext, request: schemas.GetPriceList) -> schemas.PriceListPage:
    """Return a page of a list's lines. Raises NotFoundError."""
    row = _require_list(tx, context, request.name)
    table = tx.table(PriceListTable)
    code = request.code.strip()
    if code:
        skus = ("" if code == files.ALL_PRODUCTS else code, *table.find_skus(row.list_id, code))
        lines = {position: line for sku in skus for position, line in table.find_lines(row.list_id, sku).items()}
    else:
        offset = max(0, request.offset)
        lines = dict(enumerate(table.list_lines(row.list_id, offset, schemas.PAGE_SIZE), offset))
    return schemas.PriceListPage(
        build_views(tx, context, [row], as_seller=True)[0],
        [(position + 1, files.format_cells(line, row.currency)) for position, line in sorted(lines.items())],
    )


def check_list(tx: Transaction, context: NodeContext, request: schemas.CheckPriceList) -> schemas.PriceListCheck:
    """Compare a list with this member's catalog. Raises NotFoundError."""
    row = _require_list(tx, context, request.name)
    lines_by_sku: defaultdict[str, list[PriceLine]] = defaultdict(list)
    for line in tx.table(PriceListTable).list_lines(row.list_id):
        lines_by_sku[line.sku].append(line)
    skus_by_reason: defaultdict[str, list[str]] = defaultdict(list)
    # Listings are stored in the order of their keys' hashes, so this reads each chunk once.
    for sku in sorted(lines_by_sku.keys() - {""}, key=lambda text: sha256(text.encode()).digest()):
        value = own_records.get_own_record(tx, context, LISTING, sku.encode())
        listing = None if value is None else records.decode_listing(sku.encode(), value)
        if reason := _find_problem(row, lines_by_sku[sku], listing):
            skus_by_reason[reason].append(sku)
    groups = sorted(skus_by_reason.items())
    problems = [schemas.PriceListProblem(reason, len(skus), sorted(skus)[:_MAX_EXAMPLES]) for reason, skus in groups]
    return schemas.PriceListCheck(problems)


def _find_problem(row: PriceListRow, lines: Iterable[PriceLine], listing: ListingRecord | None) -> str:
    if listing is None:
        return "unknown_sku"
    if "price_minor" not in listing:
        return "no_price"
    prices = [line.unit_price_minor for line in lines if line.unit_price_minor is not None]
    if prices and listing["currency"] != row.currency:
        return "other_currency"
    highest = max((contracts.convert_price(price, row.tax_included, listing) for price in prices), default=0)
    return "above_regular" if highest * listing.get("base_quantity", 1) > listing["price_minor"] else ""


def export_list(tx: Transaction, context: NodeContext, request: schemas.ExportPriceList) -> schemas.PriceListFile:
    """Return one of this member's lists, or one that applies to it, as CSV. Raises NotFoundError."""
    if request.seller and (seller := resolve_member(tx, context, request.seller)) != context.member_id:
        return export_customer_list(tx, context, context.member_id, seller, request.name)
    return _export(tx, _require_list(tx, context, request.name))


def export_customer_list(
    tx: Transaction, context: NodeContext, customer_id: bytes, seller: bytes, name: str
) -> schemas.PriceListFile:
    """Return a list as CSV if it applies to the customer. Raises NotFoundError otherwise."""
    for row in contracts.list_customer_lists(tx, context.member_id, customer_id):
        if (row.seller, row.name) == (seller, name):
            return _export(tx, row)
    raise NotFoundError("There is no price list named '{name}'.", name=truncate_input(name))


def _export(tx: Transaction, row: PriceListRow) -> schemas.PriceListFile:
    return schemas.PriceListFile(files.write_csv(row, tx.table(PriceListTable).list_lines(row.list_id)), row.line_count)


def build_views(
    tx: Transaction, context: NodeContext, rows: Iterable[PriceListRow], *, as_seller: bool
) -> list[schemas.PriceListView]:
    """Describe price lists. Only their seller sees who the customers are."""
    catalog = CatalogReader(tx, context)
    names = _load_customer_names(tx, context) if as_seller else {}
    accounts = tx.table(TradeAccountTable).list_by_seller(context.member_id) if as_seller else ()
    group_sizes = Counter(account.price_list for account in accounts if account.status == AccountStatus.APPROVED)
    return [
        schemas.PriceListView(
            row.name,
            catalog.get_named_member(row.seller),
            row.currency,
            row.tax_included,
            row.line_count,
            row.version if as_seller else min(row.version, context.env.now_ms()),
            [
                schemas.PriceListCustomer(customer_id.hex(), names[customer_id])
                for customer_id in (tx.table(PriceListTable).list_customers(row.list_id) if as_seller else ())
                if customer_id in names
            ],
            group_sizes[row.name],
        )
        for row in rows
    ]


def _require_list(tx: Transaction, context: NodeContext, name: str) -> PriceListRow:
    row = tx.table(PriceListTable).get(context.member_id, " ".join(name.split()))
    if row is None:
        raise NotFoundError("There is no price list named '{name}'.", name=truncate_input(name))
    return row


def _save_lines(
    tx: Transaction,
    context: NodeContext,
    name: str,
    currency: str,
    tax_included: bool | None,
    lines: Sequence[PriceLine],
) -> PriceListRow:
    context.require_coop()
    if not (name := " ".join(name.split())):
        raise InvalidInputError("Enter a name for the price list. Customers see it next to the price.")
    if len(lines) > MAX_PRICE_LINES or max(Counter(line.sku for line in lines).values(), default=0) > MAX_LINES_PER_SKU:
        raise InvalidInputError(
            "A price list can have {limit} lines, of which {per_sku} for the same products.",
            limit=MAX_PRICE_LINES,
            per_sku=MAX_LINES_PER_SKU,
        )
    try:
        validation.text(1, MAX_NAME_BYTES)(name, "name")
        validate_currency(currency, "currency")
        for part in price_lists.encode_parts(lines):
            price_lists.check_part(part)
    except ProtocolError as error:
        raise InvalidInputError("Cannot publish: {detail}.", detail=error.detail, code=error.reason.value) from error
    previous = tx.table(PriceListTable).get(context.member_id, name)
    version = max(context.env.now_ms(), 0 if previous is None else previous.version + 1)
    return tx.table(PriceListTable).save(context.member_id, name, version, currency, tax_included, lines)


def _send_list(tx: Transaction, context: NodeContext, row: PriceListRow) -> schemas.PriceListView:
    mailbox = MessageBox(tx, context)
    handlers.send_changes(mailbox, row.name)
    return build_views(tx, context, [row], as_seller=True)[0]


def _load_customer_names(tx: Transaction, context: NodeContext) -> dict[bytes, str]:
    """Return the names of the other members and of the companies with a trade account, by customer ID."""
    catalog = CatalogReader(tx, context)
    names = {
        account.customer_id: account.name for account in tx.table(TradeAccountTable).list_by_seller(context.member_id)
    }
    names |= {member: catalog.get_member_name(member) for member in catalog.list_member_ids(include_hidden=True)}
    names.pop(context.member_id, None)
    return names


def _parse_customers(tx: Transaction, context: NodeContext, texts: Iterable[str]) -> list[bytes]:
    customers_by_text: defaultdict[str, list[bytes]] = defaultdict(list)
    for customer_id, name in _load_customer_names(tx, context).items():
        customers_by_text[name.casefold()].append(customer_id)
    # After the names, so that a company cannot take another's place by calling itself by that one's ID.
    customers_by_text |= {key.hex(): [key] for keys in list(customers_by_text.values()) for key in keys}
    customer_ids = []
    for text in texts:
        matches = customers_by_text.get(text.strip().casefold(), [])
        if not matches:
            raise InvalidInputError(
                "'{name}' is neither another member nor a company with a trade account.", name=truncate_input(text)
            )
        if len(matches) > 1:
            raise InvalidInputError("Several customers are named '{name}'. Use the ID.", name=truncate_input(text))
        customer_ids += matches
    return customer_ids


OPERATIONS = (
    mutation(schemas.ImportPriceList, import_list),
    mutation(schemas.UploadPriceList, upload_list),
    mutation(schemas.SetPriceListCustomers, set_customers),
    mutation(schemas.AddPriceListLine, add_line),
    mutation(schemas.RemovePriceList, remove_list),
    query(schemas.ListPriceLists, list_lists),
    query(schemas.GetPriceList, show_list),
    query(schemas.CheckPriceList, check_list),
    query(schemas.ExportPriceList, export_list),
)
