"""Views of licenses, balances and joint payments."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import partial

from coopnode.common.i18n import _
from coopnode.common.money import format_money
from coopnode.modules.joint_payments import licenses
from coopnode.modules.joint_payments.balances import CollectingBalances
from coopnode.modules.joint_payments.collector import (
    CoveredOrder,
    find_follow_up,
    get_releasable_minor,
    list_covered_orders,
)
from coopnode.modules.joint_payments.rpc_schemas import CollectingAccountView, CoveredOrderView, JointPaymentView
from coopnode.modules.joint_payments.tables import CollectingAccount, CollectingTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.shop.orders import descriptions, handlers, loading
from coopnode.shop.orders.views import get_order_version
from coopnode.shop.payments import providers, recording
from coopnode.shop.payments.views import build_joint_payment_view


def list_accounts(tx: Transaction, context: NodeContext) -> list[CollectingAccountView]:
    """Return this member's accounts that have a license or a balance, by role and name."""
    own_id = context.member_id
    licensed = {
        CollectingAccount(*pair, terms.currency): terms
        for pair in licenses.list_candidates(tx, context)
        if (terms := licenses.find_license(tx, context, *pair))
    }
    table = tx.table(CollectingTable)
    catalog = CatalogReader(tx, context)
    balances = CollectingBalances(tx, context)

    def build(account: CollectingAccount) -> CollectingAccountView:
        terms = licensed.get(account)
        is_seller = account.seller == own_id
        other = account.collector if is_seller else account.seller
        return CollectingAccountView(
            role="seller" if is_seller else "collector",
            member=other.hex(),
            member_name=catalog.get_member_name(other),
            limit=None if terms is None else PriceSchema.from_minor(terms.limit_minor, terms.currency),
            advance_only=terms is not None and terms.advance_only,
            is_accepted=licenses.has_consent(tx, context, account.seller, account.collector),
            is_paused=is_seller and terms is not None and not licenses.is_honored(tx, other, terms),
            owed=PriceSchema.from_minor(balances.get_owed_minor(account), account.currency),
            unpaid=PriceSchema.from_minor(table.sum_unpaid(account), account.currency),
        )

    rows = map(build, {*licensed, *table.list_accounts()})
    current = (row for row in rows if row.limit or row.owed.minor or row.unpaid.minor)
    return sorted(current, key=lambda row: (row.role, row.member_name, row.owed.currency))


def build_payment(tx: Transaction, context: NodeContext, payment_id: bytes) -> JointPaymentView:
    """Return a joint payment with its orders. Raises NotFoundError."""
    payment = recording.load_sale(tx, context, payment_id)
    catalog = CatalogReader(tx, context)
    covered = list_covered_orders(tx, context, payment_id)
    releasable_minor = get_releasable_minor(payment, covered)
    has_refund = payment.balance_due_minor < 0 or releasable_minor > 0
    price = partial(PriceSchema.from_minor, currency=payment.currency)
    customers = (loading.load_guest_contact(tx, context, row.thread_id)[0] for row in covered)
    contacts = (", ".join(filter(None, (row.name, row.email, row.phone))) for row in customers)
    known_count = len(tx.table(CollectingTable).list_by_payment(payment_id))
    provider = providers.find_order_provider(payment)
    follow_up = find_follow_up(payment, covered)
    return JointPaymentView(
        joint=build_joint_payment_view(tx, payment, catalog.get_member_name(context.member_id), context.env.now_ms()),
        customer=next(filter(None, contacts), ""),
        orders=[
            CoveredOrderView(
                member_name=catalog.get_member_name(get_party_member_id(order.seller)),
                number=order.number,
                status=descriptions.get_status_label(handlers.get_display_status(order)),
                amount=price(share.claim_minor),
                collected=price(share.collected_minor),
            )
            for _, order, share in covered
        ],
        is_incomplete=any((row.order.request or {})["joint_payment"]["order_count"] > known_count for row in covered),
        advances=list(_describe_advances(tx, context, covered)) if has_refund else [],
        releasable=price(releasable_minor),
        follow_up=follow_up.translate() if follow_up else "",
        stripe=None if provider is None else provider.build_status(tx, payment_id, payment),
        version=get_order_version(payment),
    )


def _describe_advances(tx: Transaction, context: NodeContext, covered: Iterable[CoveredOrder]) -> Iterator[str]:
    for row in covered:
        if row.share.advance_minor:
            yield _(
                "You no longer hold {amount} of the refund from {name}. You advance it at your own risk until they "
                "pay their next statement.",
                amount=format_money(row.share.advance_minor, row.order.currency),
                name=CatalogReader(tx, context).get_member_name(get_party_member_id(row.order.seller)),
            )
