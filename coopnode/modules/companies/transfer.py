"""Move a company account to another node: export it with its key and history, import it there, and close it here.

The file is a MessagePack `CompanyArchive`, encrypted with a passphrase. Anyone can upload one, so nothing in it is
trusted: it passes the same checks as typed input, and gets new IDs on this node.
"""

from __future__ import annotations

import hashlib
import re
from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import count
from typing import Annotated, Any, NamedTuple

import msgspec
from msgspec import Meta, Raw, Struct

from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.features import Providers
from coopnode.common.i18n import Message
from coopnode.modules.companies import company_keys, registration, service, spend, suppliers, tables, users
from coopnode.modules.companies.notifications import notify_administrators
from coopnode.modules.companies.registration import CompanyDetails
from coopnode.modules.companies.service import PurchaseRequest
from coopnode.modules.companies.spend import Amount, CompanyOrder
from coopnode.modules.companies.users import MAX_USERS
from coopnode.modules.trade_accounts.accounts import announce_import
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import SecretDecryptionError, decrypt_with_passphrase, encrypt_with_passphrase
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto import keys
from coopnode.protocol.encoding import check_value_count
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_ORDER_LINES
from coopnode.shop.buyers import saved_details
from coopnode.shop.buyers.guests import retention
from coopnode.shop.buyers.guests.hooks import Erasure
from coopnode.shop.buyers.saved_details import ACCOUNT_LISTS
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.notifications.tables.notifications import NotificationTable
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable
from coopnode.shop.users import passwords

MAGIC = b"coopnode company account v1\n"
MAX_ARCHIVE_VALUES = 2_000_000
"""Enough for about 12,000 orders of ten lines."""

# Limits on one purchase, one order, and all other fields. No other thread can run while such a part is decoded.
MAX_PART_BYTES = 16 * 2**20
MAX_PART_VALUES = 100_000

MAX_ARCHIVE_MIB = 100
MAX_ARCHIVE_BYTES = MAX_ARCHIVE_MIB * 2**20
MAX_IMPORTED_BYTES = 20 * MAX_ARCHIVE_BYTES
"""Limit for all companies together, since anyone can import one."""
MAX_STANDING_ORDERS = 200
_Time = Annotated[int, Meta(ge=0, le=2**42)]
_Seed = Annotated[bytes, Meta(min_length=keys.SEED_BYTES, max_length=keys.SEED_BYTES)]
_Text = Annotated[str, Meta(max_length=service.MAX_NOTE_CHARS)]
_EncodedList = Annotated[str, Meta(max_length=saved_details.MAX_LIST_CHARS)]
_QUANTITY = re.compile(r"[0-9]{1,15}(\.[0-9]{1,6})?")
_Json = Annotated[bytes, Meta(max_length=2**20)]
_ArchivedOrder = tuple[CompanyOrder, dict[str, bytes]]
_split_fields = msgspec.msgpack.Decoder(Annotated[dict[str, Raw], Meta(max_length=64)]).decode
_split_entries = msgspec.msgpack.Decoder(Annotated[list[Raw], Meta(max_length=MAX_PART_VALUES)]).decode


class ArchiveSection(NamedTuple):
    """Handles the JSON entries of an archive that belong to another module. A node without it leaves them out."""

    export: Callable[[Transaction, int], list[bytes]]
    """Given the account ID."""
    read_drafts: Callable[[bytes], tuple[SellerOrderDraft, ...]]
    """Raises msgspec.DecodeError."""
    restore: Callable[[Transaction, NodeContext, int, bytes], None]
    """Given the ID of the importing user. Raises InvalidInputError."""


_SECTIONS = Providers[ArchiveSection]("company_archive")
"""Exports and restores another module's part of a company's archive. By the archive's field."""


class ArchivedUser(Struct, frozen=True):
    """A user's roles (`CompanyRole`) and limits."""

    email: str
    roles: Annotated[int, Meta(ge=1, le=int(users.ALL_ROLES))]
    order_limit_minor: Amount | None
    monthly_limit_minor: Amount | None


class ArchivedPurchase(Struct, frozen=True):
    """The fields of a `PurchaseRow` that do not depend on the node."""

    number: Annotated[int, Meta(ge=1, le=10**8)]
    status: tables.PurchaseStatus
    requester: _Text
    purchase_order_number: _Text
    cost_center: _Text
    created_at_ms: _Time
    decided_by: _Text
    decided_at_ms: _Time
    comment: _Text
    content: _Json


class CompanyArchive(Struct, frozen=True, kw_only=True):
    """All that a company takes to another node of the same co-op."""

    coop_id: bytes
    seed: _Seed
    transfer_seed: _Seed
    home: bytes
    """The member whose node made the export."""
    home_sequence: _Time
    details: CompanyDetails
    sites: list[PostalAddress]
    cost_centers: Annotated[dict[_Text, Amount | None], Meta(max_length=registration.MAX_COST_CENTERS)]
    users: Annotated[list[ArchivedUser], Meta(max_length=MAX_USERS)]
    lists: Annotated[dict[_Text, _EncodedList], Meta(max_length=saved_details.MAX_SHARED_LISTS)]
    suppliers: list[bytes]
    purchases: list[ArchivedPurchase]
    standing_orders: Annotated[list[_Json], Meta(max_length=MAX_STANDING_ORDERS)]
    """See `ArchiveSection`."""
    orders: list[_ArchivedOrder]
    """Each with its documents, as `spend.load_documents` returns them."""


def export_company(
    tx: Transaction, context: NodeContext, user_id: int, *, with_invoices: bool = True, with_history: bool = True
) -> bytes:
    """Return an administrator's company as an unencrypted archive, for `encrypt_archive`. Raises NodeError."""
    company = users.require_access(tx, user_id, tables.CompanyRole.ADMINISTRATOR).company
    account_id = company.account_id
    rows = tx.table(tables.CompanyTable).list_purchases(account_id) if with_history else []
    archive = CompanyArchive(
        coop_id=context.require_coop().origin_id,
        seed=company_keys.load_company_seed(context, company),
        transfer_seed=company_keys.load_transfer_seed(context, company),
        home=context.member_id,
        home_sequence=company.home_sequence,
        details=registration.get_details(company),
        sites=list(saved_details.list_addresses(tx, account_id).values()),
        cost_centers=tx.table(tables.CompanyTable).list_cost_centers(account_id),
        users=[
            ArchivedUser(user.email, int(user.roles), user.order_limit_minor, user.monthly_limit_minor)
            for user in tx.table(tables.CompanyTable).list_users(account_id)
        ],
        lists=lists.load(tx, account_id) if (lists := ACCOUNT_LISTS.find("shopping")) else {},
        suppliers=suppliers.list_supplier_ids(tx, company),
        purchases=msgspec.convert(rows, list[ArchivedPurchase], from_attributes=True),
        standing_orders=section.export(tx, account_id) if (section := _SECTIONS.find("standing_orders")) else [],
        orders=[
            (
                spend.add_details(tx, order),
                spend.load_documents(tx, account_id, order) if with_invoices else {},
            )
            for _purchase, order in spend.list_orders(tx, CatalogReader(tx, context), rows)
        ],
    )
    data = msgspec.msgpack.encode(archive)
    if len(data) > MAX_ARCHIVE_BYTES:
        raise InvalidInputError(
            "The export would exceed {size} MB. Download your invoices separately, and export without them.",
            size=MAX_ARCHIVE_MIB,
        )
    if _decode_archive(data) is None:  # found out now, not after the account has been closed
        raise InvalidInputError(
            "The order history is too long for another site to import. "
            "Download your reports and invoices, and export without it."
        )
    return data


def report_export(tx: Transaction, context: NodeContext, user_id: int) -> None:
    """Tell all administrators of an export. Call it before handing out the file. Raises NodeError."""
    access = users.require_access(tx, user_id, tables.CompanyRole.ADMINISTRATOR)
    subject = Message("{email} has exported your company account", email=access.user.email)
    text = Message("The file holds the company's key, orders and invoices. To revoke it, replace the key:")
    notify_administrators(tx, context, access.company.account_id, subject, text)


def replace_key(tx: Transaction, context: NodeContext, user_id: int) -> None:
    """Replace the transfer key, so that suppliers refuse all earlier exports and open moves. Raises NodeError."""
    access = users.require_access(tx, user_id, tables.CompanyRole.ADMINISTRATOR)
    mailbox = MessageBox(tx, context)
    sequence = max(access.company.home_sequence + 1, context.env.now_ms())
    company = replace(company_keys.set_transfer_key(context, access.company), home_sequence=sequence)
    tx.table(tables.CompanyTable).save(company)
    suppliers.announce_home(mailbox, company, ())
    text = Message(
        "{email} has revoked all earlier exports. Export the account again to have a backup:", email=access.user.email
    )
    notify_administrators(tx, context, company.account_id, Message("Your company's key was replaced"), text)


def encrypt_archive(env: Environment, data: bytes, passphrase: str) -> bytes:
    """Return the file to download. Slow, so run it in a thread. Raises InvalidInputError if it is weak."""
    passwords.check_strength(passphrase)
    # Unlike `+`, `join` lets other threads run while it copies.
    return b"".join((MAGIC, encrypt_with_passphrase(passphrase, data, MAGIC, env.random_bytes)))


def decrypt_archive(file: bytes, passphrase: str) -> CompanyArchive:
    """Read an uploaded file. Slow, so run it in a thread. Raises InvalidInputError."""
    if file.startswith(MAGIC):
        try:
            data = decrypt_with_passphrase(passphrase, memoryview(file)[len(MAGIC) :], MAGIC)
        except SecretDecryptionError:
            raise InvalidInputError("The passphrase is wrong, or the file is damaged. Nothing was imported.") from None
        if (archive := _decode_archive(data)) is not None:
            return archive
    raise InvalidInputError("This file is not an export of a company account, or it has too many entries.")


def _decode_archive(data: bytes) -> CompanyArchive | None:
    with suppress(msgspec.DecodeError, UnicodeError, RecursionError, ProtocolError):
        check_value_count(data, MAX_ARCHIVE_VALUES)
        fields = _split_fields(data)
        history = {
            name: [_decode_part(part, entry_type) for part in _split_entries(fields.pop(name, b""))]
            for name, entry_type in (("purchases", ArchivedPurchase), ("orders", _ArchivedOrder))
        }
        if sum(map(len, fields.values())) > MAX_PART_BYTES:
            return None
        rest = msgspec.msgpack.encode(fields | dict.fromkeys(history, ()))
        archive: CompanyArchive = msgspec.structs.replace(_decode_part(rest, CompanyArchive), **history)
        if _is_within_limits(archive):
            return archive
    return None


def _decode_part(part: bytes | Raw, part_type: Any) -> Any:
    if len(part) > MAX_PART_BYTES:
        raise msgspec.DecodeError("a part of the archive is too large")
    check_value_count(bytes(part), MAX_PART_VALUES)
    return msgspec.msgpack.decode(part, type=part_type)


def _is_within_limits(archive: CompanyArchive) -> bool:
    """Check what the types cannot express. A quantity such as 1e999999999 would stop the process when it is used."""
    contents = (*(purchase.content for purchase in archive.purchases), *archive.standing_orders)
    if sum(content.count(b",") + content.count(b"[") for content in contents) > MAX_ARCHIVE_VALUES:
        return False
    requests = [msgspec.json.decode(purchase.content, type=PurchaseRequest).drafts for purchase in archive.purchases]
    if section := _SECTIONS.find("standing_orders"):
        requests += map(section.read_drafts, archive.standing_orders)
    orders = [[quantity for _sku, quantity in draft.items] for drafts in requests for draft in drafts]
    orders += [[line.quantity for line in order.lines] for order, _documents in archive.orders]
    return (
        len({order.thread_id for order, _documents in archive.orders}) == len(archive.orders)
        and all(len(quantities) <= 2 * MAX_ORDER_LINES for quantities in orders)
        and all(_QUANTITY.fullmatch(str(quantity)) for quantities in orders for quantity in quantities)
    )


def import_company(tx: Transaction, context: NodeContext, user_id: int, archive: CompanyArchive) -> tables.CompanyRow:
    """Make this node a company's home, with the user as an administrator. Its other users are invited again.

    Its trade accounts follow once the previous home or each seller confirms.
    If the company is already here, its administrator's import only restores the key and updates the history.
    Raises NodeError; the caller must roll back.
    """
    if archive.coop_id != context.require_coop().origin_id:
        raise InvalidInputError("This company account belongs to another co-op.")
    if archive.standing_orders and not _SECTIONS.find("standing_orders"):
        raise InvalidInputError(
            "This site does not offer standing orders. End yours and export again, or choose another site."
        )
    mailbox = MessageBox(tx, context)
    company = tx.table(tables.CompanyTable).find(keys.derive_public_key(archive.seed))
    if company is None:
        company = _create_company(tx, context, user_id, archive)
    elif (access := users.find_access(tx, user_id)) is None or access.company != company:
        raise InvalidInputError(
            "This company already has an account on this site. Ask its administrator to invite you."
        )
    else:
        users.require_access(tx, user_id, tables.CompanyRole.ADMINISTRATOR)
    company = replace(
        company_keys.set_transfer_key(context, company, _choose_transfer_seed(context, company, archive)),
        encrypted_seed=company_keys.encrypt_company_seed(context, archive.seed),
        home_sequence=max(company.home_sequence, archive.home_sequence + 1, context.env.now_ms()),
    )
    tx.table(tables.CompanyTable).save(company)
    suppliers.announce_home(mailbox, company, archive.suppliers)
    if archive.home != context.member_id and context.require_state().is_member(archive.home):
        announce_import(mailbox, archive.home, company_keys.load_credentials(context, company))
    _import_history(tx, context, company.account_id, archive)
    if tx.table(tables.CompanyTable).measure_imports() > MAX_IMPORTED_BYTES:
        raise InvalidInputError(
            "This site has no room for more imported invoices. Export without them, or choose another site."
        )
    return company


def close_company(tx: Transaction, context: NodeContext, user_id: int) -> None:
    """Delete an administrator's company from this node. Raises NodeError."""
    delete_company(tx, context, users.require_access(tx, user_id, tables.CompanyRole.ADMINISTRATOR).company)


def delete_company(tx: Transaction, context: NodeContext, company: tables.CompanyRow) -> None:
    """Delete a company from this node. Its users keep their personal accounts. Raises NodeError.

    Placed orders continue under their links as guest orders, and are deleted when those would be. Quotes are canceled,
    since anyone with the link could otherwise accept them in the company's name, without approval.
    """
    mailbox = MessageBox(tx, context)
    account_id = company.account_id
    emails = {user.email for user in users.list_active_users(tx, account_id)}
    quotes: list[OrderRow] = []
    unlinked: list[OrderRow] = []
    for purchase in tx.table(tables.CompanyTable).list_purchases(account_id):
        rows = tx.table(OrderTable).list_by_cart(purchase.cart_id)
        unplaced = [row for row in rows if row.status in service.UNPLACED_STATUSES]
        quotes += unplaced
        unlinked += unplaced if purchase.requester in emails else rows  # a former user's links must not work again
    suppliers.close_accounts(mailbox, company)
    tx.table(tables.CompanyTable).delete(account_id)
    retention.erase_records(mailbox, Erasure([account_id]))
    abandon_orders(mailbox, quotes, unlinked)


def abandon_orders(mailbox: MessageBox, quotes: Sequence[OrderRow], unlinked: Sequence[OrderRow]) -> None:
    """Cancel and erase a deleted company's *quotes*, and make the links to the orders *unlinked* useless."""
    tx = mailbox.tx
    if mailbox.can_send:
        checkout.erase_checkout(mailbox, quotes)
    for row in unlinked:
        tx.table(OrderTable).delete_price_limit(row.thread_id)
        tx.table(OrderTable).revoke_guest_access(row.thread_id)
    tx.table(NotificationTable).delete_orphaned_tokens()


def _choose_transfer_seed(context: NodeContext, company: tables.CompanyRow, archive: CompanyArchive) -> bytes | None:
    """Return the newer of the two transfer keys, so that an old export never brings back its own; None if lost."""
    if archive.home_sequence >= company.home_sequence:
        return archive.transfer_seed
    with suppress(NodeError):
        return company_keys.load_transfer_seed(context, company)
    return None


def _import_history(tx: Transaction, context: NodeContext, account_id: int, archive: CompanyArchive) -> None:
    """Add the purchases that this node lacks, and update the orders of those that were made elsewhere.

    After a move both nodes go on numbering, so a purchase is recognized by its content and may get another number.
    """
    rows = tx.table(tables.CompanyTable).list_purchases(account_id)
    known: defaultdict[tuple[object, ...], list[tables.PurchaseRow]] = defaultdict(list)
    for row in rows:
        known[_identify(row)].append(row)
    taken = {row.number for row in rows}
    numbers = dict[int, int]()
    unused = count(max((0, *taken, *(purchase.number for purchase in archive.purchases))) + 1)
    for purchase in sorted(archive.purchases, key=lambda purchase: purchase.number):
        previous = matches.pop() if (matches := known[_identify(purchase)]) else None
        if previous is not None and previous.encrypted_token:
            continue
        if previous:
            number = previous.number
        elif purchase.number in taken:
            number = next(unused)
        else:
            number = purchase.number
        numbers[purchase.number] = number
        taken.add(number)
        if previous is not None and purchase.status is not tables.PurchaseStatus.ORDERED:
            continue  # the file may be older than what is here
        cart_id = hashlib.sha256(b"imported purchase\xff%d %d" % (account_id, number)).digest()
        fields = msgspec.structs.asdict(purchase) | {"number": number}
        row = tables.PurchaseRow(cart_id, account_id, **fields, encrypted_token=b"")
        if row.status is tables.PurchaseStatus.PENDING:  # it could otherwise be approved on both nodes
            row = replace(row, status=tables.PurchaseStatus.WITHDRAWN, decided_at_ms=context.env.now_ms())
        tx.table(tables.CompanyTable).save_purchase(row)
    for order, documents in archive.orders:
        if order.purchase in numbers:
            imported = msgspec.structs.replace(order, purchase=numbers[order.purchase], is_imported=True)
            stored = spend.load_documents(tx, account_id, imported)  # an export may omit them
            tx.table(tables.CompanyTable).save_past_order(
                account_id, order.thread_id, msgspec.json.encode(imported), msgspec.msgpack.encode(stored | documents)
            )


def _identify(purchase: tables.PurchaseRow | ArchivedPurchase) -> tuple[object, ...]:
    return purchase.created_at_ms, purchase.requester, purchase.purchase_order_number, purchase.content


def _create_company(tx: Transaction, context: NodeContext, user_id: int, archive: CompanyArchive) -> tables.CompanyRow:
    company = registration.register_company(tx, context, user_id, archive.details, archive.seed)
    access = users.require_access(tx, user_id)
    account_id = company.account_id
    for site in archive.sites:
        saved_details.save_address(tx, account_id, site)
    for name, budget_minor in archive.cost_centers.items():
        registration.save_cost_center(tx, account_id, name, budget_minor)
    if lists := ACCOUNT_LISTS.find("shopping"):
        for name, encoded in archive.lists.items():
            lists.save(tx, account_id, name, encoded, context.env.now_ms())
    for user in archive.users:
        roles = tables.CompanyRole(user.roles)
        if user.email.strip().lower() == access.user.email:
            roles |= tables.CompanyRole.ADMINISTRATOR
        entered = tables.CompanyUserRow(account_id, user.email, roles, user.order_limit_minor, user.monthly_limit_minor)
        users.save_user(tx, context, access, entered, can_wait=True)
    if section := _SECTIONS.find("standing_orders"):
        for content in archive.standing_orders:
            section.restore(tx, context, user_id, content)
    return company_keys.set_transfer_key(context, company, archive.transfer_seed)
