"""Admin pages for the treasury: reports, the treasurer's journal entry form and the node's running costs."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any
from urllib.parse import urlencode

from aiohttp import web
from msgspec.structs import asdict

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NodeError
from coopnode.common.i18n import translate_message
from coopnode.common.money import format_amount
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.common.schemas import Json
from coopnode.governance.public_views import PublicGovernanceView
from coopnode.protocol.treasury.journal import JournalEntryKind
from coopnode.storage import Transaction
from coopnode.treasury.journal_export import FILE_EXTENSIONS
from coopnode.treasury.rpc_schemas import (
    ExportJournal,
    GetTreasuryReport,
    RecordJournalEntry,
    RequestProof,
    ReverseJournalEntry,
    SetNodeCost,
)
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/treasury"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the treasury routes."""
    node = admin.node

    async def show_treasury(request: web.Request) -> web.StreamResponse:
        """Show the treasury report for `period`, a year or month."""
        return await render(request, {}, "")

    async def render(request: web.Request, form: Form, error_message: str, status: int = 200) -> web.StreamResponse:
        period = request.query.get("period", "")
        report = await admin.execute(request, GetTreasuryReport(period))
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
                "form": {"currency": node.context.config.currency, **form},
                "own_cost": own_cost,
                "own_cost_amount": format_amount(own_cost.minor, own_cost.currency) if own_cost else "",
                "error_message": error_message,
            }

        return await admin.render_page(request, "admin/treasury.html", build, status=status)

    def action_route(path: str, parse: Callable[[Form], RpcRequest[Any]], done: str) -> web.RouteDef:
        async def submit(request: web.Request, form: Form) -> web.StreamResponse:
            """Record or reverse a journal entry, request proof of a disputed trade, or set the node's cost."""
            try:
                await admin.execute(request, parse(form))
            except NodeError as error:
                return await render(request, {} if path else form, translate_message(error), 400)
            return (
                see_other(PATH, done=done)
                if done
                else see_other(f"{PATH}?{urlencode({'period': form.get('period', '')})}#disputes")
            )

        return admin.form_route(PATH + path, submit, Permission.TREASURY_WRITE)

    async def export_journal(request: web.Request) -> web.StreamResponse:
        """Download the co-op's accounting journal. Query parameters: `format`, `period`."""
        export_format = request.query.get("format", "csv")
        result = await admin.execute(
            request, ExportJournal(format=export_format, period=request.query.get("period", ""))
        )
        content_type = "text/csv" if export_format == "csv" else "text/plain"
        disposition = f'attachment; filename="treasury.{FILE_EXTENSIONS[export_format]}"'
        return web.Response(text=result.text, content_type=content_type, headers={"Content-Disposition": disposition})

    yield admin.page_route(PATH, show_treasury, GetTreasuryReport)
    yield action_route("", partial(_read_form, RecordJournalEntry), "journal_entry_recorded")
    yield action_route("/reverse", partial(_read_form, ReverseJournalEntry), "journal_entry_recorded")
    yield action_route("/proof", partial(_read_form, RequestProof), "")
    yield action_route("/cost", partial(_read_form, SetNodeCost), "node_cost_saved")
    yield admin.page_route(f"{PATH}/export", export_journal, ExportJournal)


def _read_form(request_type: type[RpcRequest[Any]], form: Form) -> RpcRequest[Any]:
    """Build a request from the form fields of the same names."""
    names = request_type.__struct_fields__
    return request_type(**{name: name in form if name == "allow_excess" else form.get(name, "") for name in names})
