"""Translates each admin API request into RPC operations, the same ones that the CLI and the admin pages call."""

from __future__ import annotations

import base64
import tempfile
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from decimal import Decimal, InvalidOperation
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

import msgspec

from coopnode.common.country_defaults import has_net_prices
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError, truncate_input
from coopnode.common.image_processing import add_uploaded_image
from coopnode.common.rpc import RpcRequest, get_operation_name
from coopnode.common.schemas import Json
from coopnode.modules.admin_api import endpoints, schemas, tokens
from coopnode.modules.admin_api.endpoints import AdminEndpoint
from coopnode.modules.admin_api.rpc_schemas import get_scope
from coopnode.modules.admin_api.schemas import AdminProduct, StockLevel
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.inventory.operations import get_inventory_item, list_inventory, load_for_editing
from coopnode.node.inventory.price_schedules import add_net_default, get_amount, get_price, replace_price
from coopnode.node.inventory.rpc_schemas import (
    AddListing,
    ChangedStockLevel,
    ChangeStock,
    GetInventoryItem,
    InventoryItem,
    InventoryItemDetails,
    ListInventory,
    RemoveListing,
    SaveProduct,
    SetStock,
    StockChange,
    StockChanged,
    VariantInput,
)
from coopnode.node.inventory.stock_changes import load_committed
from coopnode.node.p2p.messaging.send_receive import load_thread
from coopnode.node.runtime import registry
from coopnode.node.runtime.actors import Actor, PermissionDeniedError
from coopnode.node.state.context import NodeContext
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import QUANTITY_PLACES, Quantity, decode_decimal, encode_decimal
from coopnode.protocol.encoding import encode
from coopnode.protocol.limits import MAX_QUANTITY_MILLI
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.cart.models import validate_item_quantity
from coopnode.shop.imports import runner
from coopnode.shop.imports.pipeline import acquire_import_lock
from coopnode.shop.imports.table_sources import UnreadableFileError
from coopnode.shop.invoices import archive, signed_accounts
from coopnode.shop.invoices.models import DocumentKind
from coopnode.shop.invoices.rpc_schemas import BillingDetails, ExportOrderDocument, IssueInvoice, OrderDocumentFile
from coopnode.shop.invoices.tables import IssuedInvoiceRow, IssuedInvoiceTable
from coopnode.shop.orders import late_movements
from coopnode.shop.orders import operations as order_operations
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder, OrderChanges
from coopnode.shop.orders.batches import rpc_schemas as batches
from coopnode.shop.orders.customer_accounts import get_accounts
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.rpc_schemas import CorrectCustomer, CreateOrder, OrderQuery, SeparateLine, SubmitOrderAction
from coopnode.shop.orders.schemas import InvoiceFileRequest, PostalAddress
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments import status as payment_status
from coopnode.shop.payments.rpc_schemas import RefundCardPayment
from coopnode.shop.webhooks.orders import find_sale, load_admin_order
from coopnode.shop.webhooks.schemas import AdminOrder

T = TypeVar("T")
_LISTING_FIELDS = frozenset(schemas.ListingFields.__struct_fields__)
_MAX_QUANTITY = MAX_QUANTITY_MILLI // 1_000


class ApiCall(msgspec.Struct, frozen=True):
    """One request, within its transaction."""

    tx: Transaction
    context: NodeContext
    actor: Actor
    path: Mapping[str, str]
    """The path parameters."""

    def execute(self, request: RpcRequest[T]) -> T:
        """Run an RPC operation in this transaction. Raises NodeError if the token lacks its permission."""
        operation = registry.get_operation(get_operation_name(type(request)))
        try:
            with self.actor.perform(request, is_read_only=operation.is_read_only):
                result: T = operation.run(self.tx, self.context, request)
        except PermissionDeniedError as error:
            raise tokens.missing_scopes_error(map(get_scope, error.args)) from None
        return result

    @property
    def order_id(self) -> str:
        """The ID of the sale that the path names. Raises NotFoundError."""
        return find_sale(self.tx, self.path["order"]).thread_id.hex()


# Products and stock


def _list_products(call: ApiCall, query: schemas.AdminProductListRequest) -> schemas.AdminProductPage:
    items, cursor = _list_inventory(call, query)
    return schemas.AdminProductPage(products=[_load_product(call, item.sku) for item in items], next_cursor=cursor)


def _list_inventory(call: ApiCall, query: schemas.AdminProductListRequest) -> tuple[list[InventoryItem], str | None]:
    after_sku = _decode_cursor(query.cursor, str, "")
    page = list_inventory(
        call.tx, call.context, ListInventory(limit=query.limit + 1, text=query.q, after_sku=after_sku)
    )
    return _paginate(page.listings, query.limit, lambda item: item.sku)


def _load_product(call: ApiCall, sku: str) -> AdminProduct:
    item = call.execute(GetInventoryItem(sku))
    editable = _with_regular_tiers(item.listing, _find_regular_item(call, item))
    listing = {name: value for name, value in editable.items() if name in _LISTING_FIELDS}
    return AdminProduct(
        **msgspec.structs.asdict(_to_stock_levels(call, [item])[0]),
        listing=msgspec.convert(listing, schemas.ListingFields),
        regular_price_minor=item.listing.get("regular_price_minor"),
        is_published=item.is_published,
        images=[image.hex() for image in item.listing.get("images", ())],
    )


def _find_regular_item(call: ApiCall, item: InventoryItemDetails) -> InventoryItemDetails | None:
    """Return a product as it is without its sale, or None if no sale is running."""
    if not call.tx.imports.get_schedules([item.sku.encode()]):
        return None
    regular = load_for_editing(call.tx, call.context, item.sku)
    is_reduced = item.price and regular.price and item.price.minor < regular.price.minor
    return regular if is_reduced else None


def _with_regular_tiers(listing: Json, regular: InventoryItemDetails | None) -> Json:
    """Add the price tiers that a sale hides from buyers. A client that writes the product back must not lose them."""
    tiers = regular and regular.listing.get("price_tiers")
    return listing | ({"price_tiers": tiers} if tiers else {})


def _save_product(call: ApiCall, body: schemas.ListingFields, *, replace: bool) -> AdminProduct:
    sku = call.path["sku"]
    try:
        item = call.execute(GetInventoryItem(sku))
        regular = _find_regular_item(call, item)
        listing = _with_regular_tiers(item.listing, regular)
    except NotFoundError:
        if not replace:
            raise
        regular = None
        listing = {}
    amount = get_amount(listing)
    image_urls = listing.get("image_urls")
    if replace:  # keep what the API cannot express, such as uploaded images
        listing = {name: value for name, value in listing.items() if name not in _LISTING_FIELDS}
    listing |= msgspec.json.decode(msgspec.json.encode(body))  # the protocol takes lists, not tuples
    if body.tax_included is None:  # An absent field would keep a net price net.
        listing["tax_included"] = True
    if listing.get("image_urls") != image_urls:  # drop the alternative texts of the previous URLs
        listing["image_alts"] = listing.get("image_alts", [])[: len(listing.get("images", ()))]
    listing = {name: value for name, value in listing.items() if value not in (None, [], {})}
    if regular and get_amount(listing) == amount:  # The sale goes on, and applies to the new tiers.
        if has_net_prices(get_shop_country(call.tx, call.context)):
            listing = add_net_default(listing, encode(regular.listing))
        price = get_price(listing) | {"price_minor": regular.listing["price_minor"]}
        call.execute(SaveProduct([VariantInput(sku, replace_price(listing, price), sale=regular.sale)]))
    else:
        call.execute(AddListing(sku, listing))
    return _load_product(call, sku)


def _add_image(call: ApiCall, body: schemas.ImageInput) -> AdminProduct:
    """The server has already stored the image, and replaced its content with its hash."""
    call.execute(
        AddListing(body.sku, add_uploaded_image(call.execute(GetInventoryItem(body.sku)).listing, body.content))
    )
    return _load_product(call, body.sku)


def _set_images(call: ApiCall, body: schemas.ImageOrderInput) -> AdminProduct:
    listing = call.execute(GetInventoryItem(body.sku)).listing
    uploads = listing.get("images", [])
    positions = {digest.hex(): position for position, digest in enumerate(uploads)}
    if unknown := [name for name in body.images if name not in positions]:
        raise InvalidInputError("This product has no photo '{name}'. Upload it first.", name=truncate_input(unknown[0]))
    kept = [positions[name] for name in dict.fromkeys(body.images)]
    alts = listing.get("image_alts", [])
    kept_alts = [alts[position] if position < len(alts) else "" for position in kept] + alts[len(uploads) :]
    listing |= {"images": [uploads[position] for position in kept], "image_alts": kept_alts if any(kept_alts) else []}
    call.execute(AddListing(body.sku, {name: value for name, value in listing.items() if value != []}))
    return _load_product(call, body.sku)


def _list_stock(call: ApiCall, query: schemas.AdminProductListRequest) -> schemas.StockLevelPage:
    items, cursor = _list_inventory(call, query)
    return schemas.StockLevelPage(levels=_to_stock_levels(call, items), next_cursor=cursor)


def _load_stock(call: ApiCall, skus: list[str]) -> list[StockLevel]:
    return _to_stock_levels(call, [get_inventory_item(call.tx, call.context, GetInventoryItem(sku)) for sku in skus])


def _to_stock_levels(call: ApiCall, items: Sequence[InventoryItem]) -> list[StockLevel]:
    committed = load_committed(call.tx, [item.sku for item in items])
    return [
        StockLevel(
            sku=item.sku,
            quantity=None if item.quantity is None else decode_decimal(item.quantity),
            available=item.available,
            committed=_from_milli(committed.get(item.sku, 0)),
        )
        for item in items
    ]


def _from_milli(milli: int) -> Quantity:
    return decode_decimal(Decimal(milli) / 1_000)


def _set_stock(call: ApiCall, body: schemas.StockInput) -> schemas.StockChangeResult:
    change = _parse_stock_change(call.path["sku"], body)
    result = call.execute(
        SetStock(
            sku=change.sku,
            quantity_milli=change.quantity_milli,
            available=change.available,
            delta_milli=change.delta_milli,
            reason=change.reason,
            note=body.note,
            counted_at_ms=body.counted_at_ms,
            skip_outdated=True,
        )
    )
    return _load_changed_stock(call, [result])[0]


def _change_stock(call: ApiCall, body: schemas.StockBatchInput) -> schemas.StockBatchResult:
    changes = [_parse_stock_change(change.sku, change) for change in body.changes]
    result = call.execute(ChangeStock(changes, body.stop_at_zero, body.note, body.counted_at_ms, skip_outdated=True))
    return schemas.StockBatchResult(levels=_load_changed_stock(call, result.levels))


def _parse_stock_change(sku: str, body: schemas.StockFields) -> StockChange:
    try:
        milli = None if body.quantity is None else _to_milli(Decimal(str(body.quantity)))
    except InvalidOperation:
        raise InvalidInputError("Enter the stock quantity as a number, such as 12 or 2.5.") from None
    if body.delta is not None:
        return StockChange(sku, milli, body.available, _to_milli(body.delta), body.reason)
    if isinstance(body.quantity, str) and body.quantity.lstrip().startswith(("+", "-")):
        return StockChange(sku, None, body.available, milli, body.reason)
    return StockChange(sku, milli, body.available, None, body.reason or "import")


def _load_changed_stock(
    call: ApiCall, changes: Sequence[ChangedStockLevel | StockChanged]
) -> list[schemas.StockChangeResult]:
    return [
        schemas.StockChangeResult(
            **msgspec.structs.asdict(level),
            previous_quantity=None if change.previous_milli is None else _from_milli(change.previous_milli),
        )
        for change, level in zip(changes, _load_stock(call, [change.sku for change in changes]), strict=True)
    ]


def _import_products(call: ApiCall, body: schemas.ImportInput) -> schemas.ImportResult:
    data_dir = call.context.data_dir
    currency = call.context.config.currency
    options = runner.ImportOptions(
        currency,
        is_complete=body.complete,
        dry_run=body.dry_run,
        ignored_columns=body.ignored_columns,
        allow_free=body.allow_free,
    )
    with acquire_import_lock(data_dir), tempfile.TemporaryDirectory(prefix="coopnode-") as directory:
        file = Path(directory) / "API upload"
        file.write_bytes(body.content.encode())
        try:
            outcome = runner.run_import(
                call.execute, data_dir, file, options, lambda pending: body.confirm or pending.is_routine
            )
        except UnreadableFileError as error:
            raise InvalidInputError(error.message) from error
    preview = outcome.preview
    warnings = [question.translate() for question in outcome.questions]
    if preview is None:
        problems = "; ".join(row.translate() for row in outcome.report.bad_rows)
        raise InvalidInputError("Nothing was changed. Invalid rows: {problems}.", problems=problems)
    if not (outcome.is_routine or body.confirm or body.dry_run):
        raise NodeError(
            "{warnings} Nothing was changed. To import the file as it is, set 'confirm'.",
            warnings=" ".join(warnings),
            code="confirmation_required",
        )
    return schemas.ImportResult(
        created=preview.new,
        changed=preview.changed,
        withdrawn=preview.withdrawn,
        unchanged=preview.unchanged,
        unknown_skus=preview.unknown_skus,
        unread_columns=outcome.report.unread_columns,
        warnings=warnings,
        remarks=[remark.translate() for remark in outcome.report.remarks],
        samples=[
            schemas.ImportedSample(
                sku=sample.sku,
                title=sample.title,
                terms=[term.translate() for term in sample.terms],
                cells=sample.cells,
            )
            for sample in outcome.samples
        ],
    )


def _undo_import(call: ApiCall, _: object) -> schemas.UndoneImport:
    with acquire_import_lock(call.context.data_dir):
        last = runner.undo_import(call.execute).last
    assert last is not None
    return schemas.UndoneImport(file_name=last.file_name, imported_at_ms=last.imported_at_ms)


def _to_milli(quantity: Quantity | None) -> int | None:
    return None if quantity is None else int(_check_quantity(quantity) * 1_000)


def _check_quantity(quantity: Quantity) -> Decimal:
    """Raise InvalidInputError unless a quantity is finite, within the limit and needs no rounding."""
    number = Decimal(quantity)
    if not number.is_finite() or number.copy_abs() > _MAX_QUANTITY or round(number, QUANTITY_PLACES) != number:
        raise InvalidInputError(
            "The quantity {value} is too large or has more than three decimals.", value=truncate_input(quantity)
        )
    return round(number, QUANTITY_PLACES)


# Orders


def track_goods(call: ApiCall, body: object) -> AbstractContextManager[None]:
    """Return the block in which to handle a change, so that a count before or after it stays right."""
    at_ms = getattr(body, "occurred_at_ms", None)
    if isinstance(body, schemas.ShipmentUpdateInput) and body.shipped_ms:
        at_ms = late_movements.resolve_shipping_time(call.context, body.shipped_ms)
    needed = Counter[str]()
    if at_ms and isinstance(body, schemas.NewOrderInput):
        for item in body.items:
            needed[item.sku] += int(validate_item_quantity(item.quantity) * 1_000)
    elif at_ms:
        order = order_operations.load_order(call.tx, bytes.fromhex(call.order_id))
        needed.update({line.quoted["sku"]: 0 for line in order.lines})
        if isinstance(body, schemas.AmendmentInput):
            needed.update({item.sku: 0 for item in body.items})
    return late_movements.track_goods(call.tx, call.context, at_ms, needed, sender=call.actor.signature)


def _build_order_query(criteria: schemas.OrderCriteria) -> OrderQuery:
    fields = {name: getattr(criteria, name) for name in schemas.OrderCriteria.__struct_fields__ if name != "q"}
    return OrderQuery(query=criteria.q.strip(), **fields)


def _update_orders(call: ApiCall, body: schemas.BulkActionInput) -> schemas.BulkActionResult:
    query = _build_order_query(body)
    if not body.orders and query == _build_order_query(schemas.OrderCriteria()):
        raise InvalidInputError("'{name}' is required.", name="orders")
    request = query.to_request(
        batches.UpdateOrders,
        orders=tuple(find_sale(call.tx, order).thread_id.hex() for order in body.orders or ()),
        action=body.action,
        text=body.text,
        new_date=body.new_date,
        close_old_day=body.close_old_day,
        restock=body.restock,
    )
    return _describe_bulk_result(call.execute(request))


def _report_shortage(call: ApiCall, body: schemas.ShortageInput) -> schemas.BulkActionResult:
    request = _build_order_query(body).to_request(
        batches.ReportShortage,
        available=body.available,
        text=body.text,
        keep_selling=body.keep_selling,
        substitute=body.substitute,
    )
    return _describe_bulk_result(call.execute(request))


def _describe_bulk_result(result: batches.BulkResult) -> schemas.BulkActionResult:
    """Leave out the buyers, because a response that is kept for an idempotency key would outlive their erasure."""

    def describe(orders: list[batches.BulkOrder]) -> list[schemas.BulkActionOrder]:
        return [schemas.BulkActionOrder(id=row.id, number=row.number, reason=str(row.reason or "")) for row in orders]

    return schemas.BulkActionResult(
        updated=describe(result.updated),
        skipped=describe(result.skipped),
        untold=describe(result.untold),
        warning=str(result.warning or ""),
    )


def _list_orders(call: ApiCall, query: schemas.AdminOrderListRequest) -> schemas.AdminOrderPage:
    tx = call.tx
    context = call.context
    order_filter = order_operations.build_order_filter(
        tx,
        CatalogReader(tx, context),
        _build_order_query(query),
        context.env.now_ms(),
    )
    start = query.updated_since_ms, b""
    position = max(start, _decode_cursor(query.cursor, tuple[schemas.Natural, bytes], start))
    rows, cursor = _paginate(
        tx.table(OrderTable).list_changed(order_filter, *position, query.limit + 1),
        query.limit,
        lambda row: (row.updated_at_ms, row.thread_id),
    )
    return schemas.AdminOrderPage(orders=[load_admin_order(tx, context, row) for row in rows], next_cursor=cursor)


def get_order(call: ApiCall, _: object = None) -> AdminOrder:
    """Return the order that the path names."""
    return load_admin_order(call.tx, call.context, find_sale(call.tx, call.path["order"]))


def _create_order(call: ApiCall, body: schemas.NewOrderInput) -> AdminOrder:
    fields = msgspec.structs.asdict(body)
    del fields["occurred_at_ms"]  # `track_goods` has applied it, with the token as the sender.
    # A quote has one line for each SKU. The till has rounded each item by itself, so further items get their own lines.
    priced_skus = {item.sku for item in body.items if item.price_minor is not None}
    prices: dict[str, int] = {}
    lines = []
    for item in (item for item in body.items if item.sku in priced_skus):
        if item.price_minor is None:
            raise InvalidInputError("Give every item of '{sku}' a price, or none.", sku=truncate_input(item.sku))
        if item.sku in prices:
            lines.append(SeparateLine(item.sku, decode_decimal(_check_quantity(item.quantity)), item.price_minor))
        else:
            prices[item.sku] = item.price_minor
    order = call.execute(CreateOrder(**fields, prices=prices, separate_lines=tuple(lines)))
    return load_admin_order(call.tx, call.context, find_sale(call.tx, order.id))


def _correct_customer(call: ApiCall, body: schemas.CustomerCorrectionInput) -> AdminOrder:
    call.execute(CorrectCustomer(call.order_id, body.customer, body.remove))
    return get_order(call)


def _submit_event(kind: OrderEventKind, call: ApiCall, body: schemas.OrderActionInput, **defaults: Any) -> AdminOrder:
    """Send the order event whose fields are those of *body*."""
    data = defaults | _to_event_fields(body)
    flags = data.pop("keep_price", False), data.pop("ship_unpaid", False)
    call.execute(SubmitOrderAction(call.order_id, kind, data, OrderSide.SELLER, body.expected_version, *flags))
    return get_order(call)


def _to_event_fields(body: schemas.OrderActionInput, *excluded: str) -> Json:
    fields = {
        name: value
        for name, value in msgspec.structs.asdict(body).items()
        if value is not None and name not in ("expected_version", "occurred_at_ms", *excluded)
    }
    if "lines" in fields:
        fields["lines"] = [[line.line, encode_decimal(_check_quantity(line.quantity))] for line in fields["lines"]]
    return fields


def _amend_order(call: ApiCall, body: schemas.AmendmentInput) -> AdminOrder:
    quantities = [(item.sku, decode_decimal(_check_quantity(item.quantity))) for item in body.items]
    prices = {item.sku: item.price_minor for item in body.items if item.price_minor is not None}
    changes = OrderChanges(quantities=quantities, prices=prices, **_to_event_fields(body, "items"))
    call.execute(AmendOrder(call.order_id, changes, body.expected_version))
    return get_order(call)


def _update_shipment(call: ApiCall, body: schemas.ShipmentUpdateInput) -> AdminOrder:
    for shipment in get_order(call).shipments:
        if str(shipment.number) == call.path["shipment"]:
            return _submit_event(OrderEventKind.SHIPMENT, call, body, shipment=shipment.number, status=shipment.status)
    raise NotFoundError("This order has no shipment '{number}'.", number=truncate_input(call.path["shipment"]))


def _record_payment(call: ApiCall, body: schemas.PaymentInput) -> AdminOrder:
    """Refuse to book other orders' shares of a monthly invoice as an overpayment of this one."""
    order = order_operations.load_order(call.tx, bytes.fromhex(call.order_id))
    due_minor = payment_status.get_amount_due_minor(order)
    if (body.amount_minor or 0) > due_minor:
        for invoice, _ in payment_status.list_open_invoices(order):
            if payment_status.is_shared(invoice):
                raise NodeError(
                    "Invoice {number} covers several orders. Record each one's share first, here {due_minor}.",
                    number=invoice.number,
                    due_minor=due_minor,
                )
    return _submit_event(OrderEventKind.CONFIRM_PAYMENT, call, body)


def _refund_card(call: ApiCall, body: schemas.AmountInput) -> AdminOrder:
    call.execute(RefundCardPayment(call.order_id, body.amount_minor, body.expected_version))
    return get_order(call)


# Invoices


def _list_invoices(call: ApiCall, query: schemas.InvoiceListRequest) -> schemas.AdminInvoicePage:
    start = query.issued_since_ms, "", ""
    position = max(start, _decode_cursor(query.cursor, tuple[schemas.Natural, str, str], start))
    rows, cursor = _paginate(
        call.tx.table(IssuedInvoiceTable).list_after(*position, query.limit + 1),
        query.limit,
        lambda row: (row.issued_ms, row.number, row.kind),
    )
    return schemas.AdminInvoicePage(invoices=[_describe_invoice(call.tx, row) for row in rows], next_cursor=cursor)


def _describe_invoice(tx: Transaction, row: IssuedInvoiceRow) -> schemas.AdminInvoice:
    order = reduce_thread(load_thread(tx, row.thread_id))
    documents = (*order.invoices, *order.credit_notes, *archive.list_ignored(tx, order)) if order else ()
    issued = next((document for document in documents if document.number == row.number), None)
    invoice = None if issued is None else archive.find_invoice(tx, issued)
    return schemas.AdminInvoice(
        kind="invoice" if row.kind == OrderEventKind.INVOICE else "credit_note",
        number=row.number,
        order=row.thread_id.hex(),
        order_number=row.order_number,
        issued_ms=row.issued_ms,
        due_ms=row.due_ms,
        total=PriceSchema.from_minor(row.total_minor, row.currency),
        net=None if invoice is None else PriceSchema.from_minor(invoice.totals.net_minor, row.currency),
        tax=None if invoice is None else PriceSchema.from_minor(invoice.totals.tax_minor, row.currency),
        customer=None if invoice is None else invoice.buyer.name,
        credited_invoice="" if issued is None else issued.credited_invoice,
        monthly_orders=_list_monthly_orders(tx, order, row) if order else [],
    )


def _list_monthly_orders(tx: Transaction, order: OrderState, row: IssuedInvoiceRow) -> list[str]:
    for invoice in order.invoices:
        if invoice.number == row.number and archive.is_collective(invoice):
            reference = signed_accounts.read_account(invoice.body).get("reference", "")
            return [thread_id.hex() for thread_id in get_accounts(tx).list_collective_orders(reference)]
    return []


def _issue_invoice(call: ApiCall, body: schemas.InvoiceInput) -> AdminOrder:
    order = order_operations.load_order(call.tx, bytes.fromhex(call.order_id))
    order_operations.check_version(order, body.expected_version)
    billing = None
    if body.billing_address or body.vat_id:
        billing = BillingDetails(body.billing_address or PostalAddress(), body.vat_id or "")
    call.execute(IssueInvoice(call.order_id, _to_event_fields(body, "billing_address", "vat_id"), billing))
    return get_order(call)


def _download_invoice(call: ApiCall, query: InvoiceFileRequest) -> OrderDocumentFile:
    kind = DocumentKind[query.kind.upper()]
    return call.execute(ExportOrderDocument(call.order_id, kind, call.path["number"], OrderSide.SELLER, query.format))


# Cursors


def _paginate(rows: Sequence[T], limit: int, get_position: Callable[[T], object]) -> tuple[list[T], str | None]:
    """Split up to *limit* + 1 rows into a page and the cursor of the next one."""
    if len(rows) <= limit:
        return list(rows), None
    position = msgspec.json.encode(get_position(rows[limit - 1]))
    return list(rows[:limit]), base64.urlsafe_b64encode(position).decode().rstrip("=")


def _decode_cursor(cursor: str, position_type: type[T], start: T) -> T:
    try:
        return msgspec.json.decode(base64.urlsafe_b64decode(cursor + "=="), type=position_type) if cursor else start
    except (ValueError, msgspec.DecodeError):
        raise InvalidInputError("The cursor is invalid. Use 'next_cursor' of the previous page.") from None


HANDLERS: Mapping[AdminEndpoint[Any], Callable[[ApiCall, Any], msgspec.Struct]] = {
    endpoints.LIST_PRODUCTS: _list_products,
    endpoints.GET_PRODUCT: lambda call, _: _load_product(call, call.path["sku"]),
    endpoints.PUT_PRODUCT: partial(_save_product, replace=True),
    endpoints.UPDATE_PRODUCT: partial(_save_product, replace=False),
    endpoints.DELETE_PRODUCT: lambda call, _: schemas.DeletedProduct(
        sku=call.execute(RemoveListing(call.path["sku"])).sku
    ),
    endpoints.ADD_IMAGE: _add_image,
    endpoints.SET_IMAGES: _set_images,
    endpoints.LIST_STOCK: _list_stock,
    endpoints.GET_STOCK: lambda call, _: _load_stock(call, [call.path["sku"]])[0],
    endpoints.SET_STOCK: _set_stock,
    endpoints.CHANGE_STOCK: _change_stock,
    endpoints.IMPORT_PRODUCTS: _import_products,
    endpoints.UNDO_IMPORT: _undo_import,
    endpoints.LIST_ORDERS: _list_orders,
    endpoints.LIST_ORDER_DAYS: lambda call, _: call.execute(batches.ListOrderDays()),
    endpoints.GET_PICK_LIST: lambda call, query: call.execute(
        _build_order_query(query).to_request(batches.GetPickList)
    ),
    endpoints.GET_DELIVERY_LIST: lambda call, query: call.execute(
        _build_order_query(query).to_request(batches.GetDeliveryList)
    ),
    endpoints.UPDATE_ORDERS: _update_orders,
    endpoints.REPORT_SHORTAGE: _report_shortage,
    endpoints.GET_ORDER: get_order,
    endpoints.CREATE_ORDER: _create_order,
    endpoints.CORRECT_CUSTOMER: _correct_customer,
    endpoints.ACCEPT_ORDER: partial(_submit_event, OrderEventKind.ACCEPT),
    endpoints.REJECT_ORDER: partial(_submit_event, OrderEventKind.REJECT),
    endpoints.CANCEL_ORDER: partial(_submit_event, OrderEventKind.CANCEL),
    endpoints.AMEND_ORDER: _amend_order,
    endpoints.WITHDRAW_AMENDMENT: partial(_submit_event, OrderEventKind.REJECT_AMENDMENT),
    endpoints.RECORD_CONSENT: partial(_submit_event, OrderEventKind.ACCEPT_AMENDMENT),
    endpoints.LIST_SHIPMENTS: lambda call, _: schemas.ShipmentList(shipments=get_order(call).shipments),
    endpoints.CREATE_SHIPMENT: partial(_submit_event, OrderEventKind.SHIPMENT),
    endpoints.UPDATE_SHIPMENT: _update_shipment,
    endpoints.RECEIVE_RETURN: partial(_submit_event, OrderEventKind.RECEIVE_RETURN),
    endpoints.GET_PAYMENTS: lambda call, _: get_order(call).payment,
    endpoints.RECORD_PAYMENT: _record_payment,
    endpoints.RECORD_REFUND: partial(_submit_event, OrderEventKind.REFUND),
    endpoints.REFUND_CARD: _refund_card,
    endpoints.LIST_INVOICES: _list_invoices,
    endpoints.ISSUE_INVOICE: _issue_invoice,
    endpoints.DOWNLOAD_INVOICE: _download_invoice,
}
"""Each takes the parsed query string or body."""
