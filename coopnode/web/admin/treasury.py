"""Admin pages for the treasury: reports, the treasurer's journal entry form and the node's running costs."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import translate_message
from coopnode.common.schemas import Json
from coopnode.governance.public_views import GovernanceViews
from coopnode.protocol.treasury.journal import JournalEntryKind
from coopnode.storage import Transaction
from coopnode.treasury.journal_export import JournalFormat as Journal
from coopnode.web.admin.auth import AdminAuth, Form, see_other

PATH = "/admin/treasury"
TEXT_FIELDS = ("currency", "member", "name", "period", "vote", "description", "day", "until", "url")
_FILE_EXTENSIONS = {Journal.CSV: "csv", Journal.HLEDGER: "journal", Journal.BEANCOUNT: "beancount"}


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the treasury routes."""
    node = admin.node

    async def show_treasury(request: web.Request) -> web.StreamResponse:
        """Show the treasury report for `period`, a year or month."""
        return await render(request, {}, "")

    async def render(request: web.Request, form: Form, error_message: str, status: int = 200) -> web.StreamResponse:
        period = request.query.get("period", "")
        report = await admin.run_operation("treasury.show", period=period)
        member_hex = node.context.member_id.hex()

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            fields = {"currency": node.context.config.currency, **form}
            return {
                **report,
                "fee": GovernanceViews(tx, node.context, catalog).get_policy("fee_bp"),
                "year": report["first"] // 100,
                "period": period,
                "mine": [
                    (currency, row)
                    for currency in report["currencies"]
                    for row in currency["members"]
                    if row["member"] == member_hex
                ],
                "kinds": [kind.value for kind in JournalEntryKind],
                "people": catalog.list_members() if report["is_treasurer"] else [],
                "one": {name: fields.get(name, "") for name in ("kind", "amount", *TEXT_FIELDS)},
                "error_message": error_message,
            }

        return await admin.render_page(request, "admin/treasury.html", build, status=status)

    async def record_entry(request: web.Request, form: Form) -> web.StreamResponse:
        """Record a journal entry (treasurer only)."""
        fields = {name: form.get(name, "") for name in TEXT_FIELDS}
        try:
            await admin.run_operation(
                "treasury.book", kind=form.get("kind", ""), amount=form.get("amount", ""), **fields
            )
        except NodeError as error:
            return await render(request, form, translate_message(error), 400)
        return see_other(PATH, done="booked")

    async def set_node_cost(request: web.Request, form: Form) -> web.StreamResponse:
        """Set this node's monthly running cost."""
        try:
            fields = {name: form.get(name, "") for name in ("amount", "currency")}
            await admin.run_operation("treasury.cost", **fields)
        except NodeError as error:
            return await render(request, {}, translate_message(error), 400)
        return see_other(PATH, done="cost")

    async def export_journal(request: web.Request) -> web.StreamResponse:
        """Download the journal. Query parameters: `form`, `period`."""
        export_format = request.query.get("form", Journal.CSV.value)
        if export_format not in set(Journal):
            raise InvalidInputError("Unknown journal format. Available formats: {journal}.", journal=", ".join(Journal))
        result = await admin.run_operation(
            "treasury.export", form=export_format, period=request.query.get("period", "")
        )
        content_type = "text/csv" if export_format == Journal.CSV else "text/plain"
        disposition = f'attachment; filename="treasury.{_FILE_EXTENSIONS[Journal(export_format)]}"'
        return web.Response(
            text=result["text"], content_type=content_type, headers={"Content-Disposition": disposition}
        )

    yield admin.page_route(PATH, show_treasury)
    yield admin.form_route(PATH, record_entry)
    yield admin.form_route(f"{PATH}/cost", set_node_cost)
    yield admin.page_route(f"{PATH}/export", export_journal)
