"""Admin pages for the treasury: reports, the treasurer's journal entry form and the node's running costs."""

from __future__ import annotations

from collections.abc import Iterator
from urllib.parse import urlencode

from aiohttp import web
from msgspec.structs import asdict

from coopnode.accounts.permissions import Permission
from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NodeError
from coopnode.common.i18n import translate_message
from coopnode.common.money import format_amount
from coopnode.common.schemas import Json
from coopnode.governance.public_views import PublicGovernanceView
from coopnode.protocol.treasury.journal import JournalEntryKind
from coopnode.storage import Transaction
from coopnode.treasury.journal_export import JournalFormat
from coopnode.treasury.rpc_schemas import (
    ExportJournal,
    GetTreasuryReport,
    RecordJournalEntry,
    RequestProof,
    SetNodeCost,
)
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/treasury"
_FILE_EXTENSIONS = {JournalFormat.CSV: "csv", JournalFormat.HLEDGER: "journal", JournalFormat.BEANCOUNT: "beancount"}


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the treasury routes."""
    node = admin.node

    async def show_treasury(request: web.Request) -> web.StreamResponse:
        """Show the treasury report for `period`, a year or month."""
        return await render(request, {}, "")

    async def render(request: web.Request, form: Form, error_message: str, status: int = 200) -> web.StreamResponse:
        period = request.query.get("period", "")
        report = await node.execute(GetTreasuryReport(period))
        member_hex = node.context.member_id.hex()

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            own_cost = next(filter(None, (totals.node_costs.own for totals in report.currencies)), None)
            return {
                **asdict(report),
                "fee": PublicGovernanceView(tx, node.context, catalog).get_policy("fee_bp"),
                "year": report.first_month // 100,
                "period": period,
                "own_totals": [
                    (currency, row)
                    for currency in report.currencies
                    for row in currency.members
                    if row.member == member_hex
                ],
                "kinds": [kind.value for kind in JournalEntryKind],
                "members": catalog.list_members(include_hidden=True) if report.is_treasurer else [],
                "form": _read_entry_form({"currency": node.context.config.currency, **form}),
                "own_cost": own_cost,
                "own_cost_amount": format_amount(own_cost.minor, own_cost.currency) if own_cost else "",
                "error_message": error_message,
            }

        return await admin.render_page(request, "admin/treasury.html", build, status=status)

    async def record_entry(request: web.Request, form: Form) -> web.StreamResponse:
        """Record a payment in the co-op's accounting journal (treasurer only)."""
        try:
            await node.execute(_read_entry_form(form))
        except NodeError as error:
            return await render(request, form, translate_message(error), 400)
        return see_other(PATH, done="journal_entry_recorded")

    async def request_proof(request: web.Request, form: Form) -> web.StreamResponse:
        """Ask both members of a disputed trade for their signed orders (treasurer only)."""
        try:
            await node.execute(RequestProof(**{name: form.get(name, "") for name in RequestProof.__struct_fields__}))
        except NodeError as error:
            return await render(request, {}, translate_message(error), 400)
        return see_other(f"{PATH}?{urlencode({'period': form.get('period', '')})}#disputes")

    async def set_node_cost(request: web.Request, form: Form) -> web.StreamResponse:
        """Set this node's monthly running cost."""
        try:
            await node.execute(SetNodeCost(amount=form.get("amount", ""), currency=form.get("currency", "")))
        except NodeError as error:
            return await render(request, {}, translate_message(error), 400)
        return see_other(PATH, done="node_cost_saved")

    async def export_journal(request: web.Request) -> web.StreamResponse:
        """Download the co-op's accounting journal. Query parameters: `format`, `period`."""
        export_format = request.query.get("format", JournalFormat.CSV.value)
        result = await node.execute(ExportJournal(format=export_format, period=request.query.get("period", "")))
        content_type = "text/csv" if export_format == JournalFormat.CSV else "text/plain"
        disposition = f'attachment; filename="treasury.{_FILE_EXTENSIONS[JournalFormat(export_format)]}"'
        return web.Response(text=result.text, content_type=content_type, headers={"Content-Disposition": disposition})

    yield admin.page_route(PATH, show_treasury, Permission.TREASURY_READ)
    yield admin.form_route(PATH, record_entry, Permission.TREASURY_WRITE)
    yield admin.form_route(f"{PATH}/proof", request_proof, Permission.TREASURY_WRITE)
    yield admin.form_route(f"{PATH}/cost", set_node_cost, Permission.TREASURY_WRITE)
    yield admin.page_route(f"{PATH}/export", export_journal, Permission.TREASURY_READ)


def _read_entry_form(form: Form) -> RecordJournalEntry:
    """Convert the treasurer's form for a new accounting journal entry to an RPC request."""
    return RecordJournalEntry(**{name: form.get(name, "") for name in RecordJournalEntry.__struct_fields__})
