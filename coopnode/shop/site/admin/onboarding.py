"""The dashboard's setup checklist, computed from the node's state, and its notices for the owner."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec import Struct

from coopnode.common.config import SETTINGS
from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message, find_zone
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.runtime.backups.status import build_backup_report
from coopnode.node.runtime.connectivity.address_test import is_publicly_reachable
from coopnode.node.runtime.connectivity.models import ConnectivityReport
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.storage import Transaction
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices.requirements import list_missing_settings
from coopnode.shop.invoices.settings import get_issuer, load_invoice_settings
from coopnode.shop.legal.texts import get_headings, load_texts
from coopnode.shop.notifications.channels import is_email_tested
from coopnode.shop.payments.methods import load_payment_methods
from coopnode.shop.payments.providers import is_test_method
from coopnode.shop.products.locations import has_geographic_data
from coopnode.shop.shipping.operations import list_shipping_methods
from coopnode.shop.shipping.rpc_schemas import ListShippingMethods
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.web_operations import HideChecklist

HIDDEN_KEY = "setup_checklist_hidden"


class NodeNotices(Struct, frozen=True):
    """What the owner has to know about settings, backups and background tasks."""

    needs_restart: list[Message]
    """The labels of the settings that wait for a restart."""
    trial_ends_at_ms: int | None
    problems: list[Message]


def get_node_notices(node: NodeRuntime) -> NodeNotices:
    """Return the notices for `admin/node_notices.html`."""
    problems = node.list_task_problems()
    try:
        pending = [SETTINGS[name].label for name in node.settings.list_pending()]
    except NodeError as error:  # the file was edited by hand, and the next start would fail
        pending = []
        problems = [*problems, error.message]
    return NodeNotices(pending, node.settings.trial_ends_at_ms, problems)


def get_checklist(
    tx: Transaction, catalog: CatalogReader, node: NodeRuntime, report: ConnectivityReport
) -> dict[str, bool]:
    """Return whether each setup task is done, or {} if the owner has hidden the checklist."""
    if tx.meta.get(HIDDEN_KEY):
        return {}
    context = node.context
    settings = load_invoice_settings(tx)
    shop = catalog.get_member(context.member_id, include_hidden=True)
    has_place = "place" in shop["profile"]
    methods = list_shipping_methods(tx, context, ListShippingMethods()).shipping_methods
    return {
        "products": shop["listings"] > 0,
        "location": has_place,
        "time_zone": find_zone(context.config.time_zone) is not None,
        "shipping": any(
            not method.within_m or (has_place and has_geographic_data(tx, context.config)) for method in methods
        ),
        "payment": any(
            not method.members_only and not (methods and method.kind == "pickup")
            for method in load_payment_methods(tx)
            if not is_test_method(tx, context, method)
        ),
        "invoices": not list_missing_settings(get_issuer(tx, context, settings))
        and bool(SellerTerms(tx, context, context.member_id).get_default_tax({}) or settings.exemption_reason),
        "email": is_email_tested(tx, context),
        "legal": {text.kind for text in load_texts(tx, context, context.member_id)}
        >= set(get_headings(tx, context, context.member_id)),
        "address": is_publicly_reachable(tx, report),
        "backup": bool(node.backups.list_backups())
        if context.config.database_url
        else build_backup_report(tx, context.data_dir, context.env.now_ms()).is_current,
    }


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the checklist's route."""

    async def hide_checklist(_request: web.Request, _form: Form) -> web.StreamResponse:
        """Hide the setup checklist."""
        await admin.node.write(lambda tx: tx.meta.set(HIDDEN_KEY, b"1"))
        return see_other("/admin")

    yield admin.form_route("/admin/checklist/hide", hide_checklist, HideChecklist)
