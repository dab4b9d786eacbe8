"""Admin pages for the treasury: reports, journal entries, the node's running costs and monthly billing statements."""

from __future__ import annotations

from collections.abc import Iterator
from urllib.parse import urlencode

from aiohttp import web
from msgspec.structs import asdict

from coopnode.common.i18n import format_month
from coopnode.common.money import format_amount
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.search.documents import HIGH_DEPOSIT
from coopnode.node.catalog.search.index import CorruptIndexError
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.governance.public_views import PublicGovernanceView
from coopnode.node.server.headers import download_response
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import add_months
from coopnode.protocol.treasury.journal import JournalEntryKind
from coopnode.shop.invoices.settings import load_account_scheme
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues, create_handler
from coopnode.shop.site.flash import flash
from coopnode.shop.site.redirects import see_other
from coopnode.shop.treasury import rpc_schemas
from coopnode.shop.treasury.rpc_schemas import FILE_EXTENSIONS

PATH = "/admin/treasury"
_JOURNAL_ENTRY_RECORDED = flash("journal_entry_recorded", "Entry recorded. It is visible to all members.")
_NODE_COST_SAVED = flash("node_cost_saved", "Saved. Only members can see your hosting costs.")
STATEMENT_PATH = "/admin/treasury/statement"
CSV = "csv"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the treasury routes."""
    node = admin.node

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the treasury report for `period`, a year or month."""
        period = request.query.get("period", "")
        report = await admin.execute(request, rpc_schemas.GetTreasuryReport(period))
        member_hex = node.context.member_id.hex()

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            own_cost = next(filter(None, (totals.node_costs.own for totals in report.currencies)), None)
            payees = node.context.require_state().members if report.is_treasurer else ()
            return {
                **asdict(report),
                "fee": PublicGovernanceView(tx, node.context, catalog).get_policy("fee_bp"),
                "year": report.first_month // 100,
                "period": period,
                "high_deposit_count": count_high_deposits(tx),
                "high_deposit_path": f"/?q=&{urlencode({'attributes': ':'.join(HIGH_DEPOSIT)})}",
                "own_totals": [
                    (currency, row)
                    for currency in report.currencies
                    for row in currency.members
                    if row.member == member_hex
                ],
                "kinds": [kind.value for kind in JournalEntryKind],
                "members": sorted((catalog.get_member_name(member_id), member_id.hex()) for member_id in payees),
                "form": {"currency": node.context.config.currency, **form},
                "own_cost": own_cost,
                "own_cost_amount": format_amount(own_cost.minor, own_cost.currency) if own_cost else "",
            }

        return build

    def count_high_deposits(tx: Transaction) -> int:
        try:
            return SearchService(node.indexer, node.context).count_high_deposits(tx)
        except CorruptIndexError:  # The treasury must stay usable while the index is rebuilt.
            return 0

    async def request_proof(request: web.Request, form: Form) -> web.StreamResponse:
        """Request proof of a disputed trade."""
        await admin.execute(request, parse_form(rpc_schemas.RequestProof, form))
        return see_other(f"{PATH}?{urlencode({'period': form.get('period', '')})}#disputes")

    async def export_journal(request: web.Request) -> web.StreamResponse:
        """Download the co-op's accounting journal. Query parameters: `format`, `period`."""
        export_format = request.query.get("format", "csv")
        result = await admin.execute(
            request, rpc_schemas.ExportJournal(format=export_format, period=request.query.get("period", ""))
        )
        content_type = "text/csv" if export_format == "csv" else "text/plain"
        return download_response(result.text, f"treasury.{FILE_EXTENSIONS[export_format]}", content_type)

    page = AdminPage(admin, PATH, "admin/treasury.html", load, inputs=rpc_schemas.RecordJournalEntry)
    yield page.route(rpc_schemas.GetTreasuryReport)
    yield page.action("", rpc_schemas.RecordJournalEntry, _JOURNAL_ENTRY_RECORDED)
    yield page.action("/reverse", rpc_schemas.ReverseJournalEntry, _JOURNAL_ENTRY_RECORDED, refill=False)
    yield page.action("/cost", rpc_schemas.SetNodeCost, _NODE_COST_SAVED, refill=False)
    yield page.form("/proof", request_proof, rpc_schemas.RequestProof, refill=False)
    yield admin.page_route(f"{PATH}/export", export_journal, rpc_schemas.ExportJournal)
    yield from _create_statement_routes(admin)


def _create_statement_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the monthly statement routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the billing statement for `period` and `member`, or download all statements with `format=csv`."""
        period = (form or request.query).get("period", "")
        member = request.query.get("member", "")
        if request.query.get("format") == CSV:
            result = await admin.execute(request, rpc_schemas.ExportStatements(period))
            return download_response(result.text, "statements.csv", "text/csv")
        statement = await admin.execute(request, rpc_schemas.GetStatement(period=period, member=member))
        return {
            **asdict(statement),
            "account_scheme": await admin.node.read(load_account_scheme, admin.node.context),
            "entered_account": form if "iban" in form else statement.account or {},
            "previous_period": format_month(add_months(statement.first_month, -1)),
            "next_period": format_month(add_months(statement.last_month, 1)),
        }

    async def mark_paid(request: web.Request, form: Form) -> web.StreamResponse:
        """Mark a member's monthly billing statement as paid (treasurer only).

        Form fields: `member`, `period`, `currency` and `expected_minor`.
        """
        settlement = parse_form(rpc_schemas.MarkStatementPaid, form)
        await admin.execute(request, settlement)
        return see_other(STATEMENT_PATH, period=settlement.period, done=_JOURNAL_ENTRY_RECORDED)

    page = AdminPage(admin, STATEMENT_PATH, "admin/treasury_statement.html", load)
    yield page.route(rpc_schemas.GetStatement)
    yield page.form("", mark_paid, rpc_schemas.MarkStatementPaid)
    set_account = create_handler(
        admin, rpc_schemas.SetTreasuryAccount, STATEMENT_PATH, _JOURNAL_ENTRY_RECORDED, _parse_account
    )
    yield admin.form_route("/admin/treasury/account", page.catch(set_account), rpc_schemas.SetTreasuryAccount)


def _parse_account(form: Form) -> rpc_schemas.SetTreasuryAccount:
    return rpc_schemas.SetTreasuryAccount(parse_form(rpc_schemas.TreasuryBankAccount, form))
