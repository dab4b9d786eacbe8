"""A company's users, cost centers and billing data, and how it registers, moves and closes its account."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import NodeError
from coopnode.common.money import format_amount
from coopnode.common.regions import list_countries, parse_currency
from coopnode.common.schemas import Json
from coopnode.modules.companies import registration, removal, transfer, users
from coopnode.modules.companies.account_pages.frame import CompanyPage, parse_limit
from coopnode.modules.companies.registration import CompanyDetails
from coopnode.modules.companies.tables import CompanyRole, CompanyTable, CompanyUserRow
from coopnode.modules.companies.users import COMPANY_PATH, CompanyAccess
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.headers import download_response
from coopnode.node.server.request_bodies import MAX_BODY_BYTES, read_posted_form
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.pages.saved_pages import parse_address, to_address_fields
from coopnode.shop.buyers.pages.session import ACCOUNT_PATH, SIGN_IN_PATH, BuyerAuth
from coopnode.shop.buyers.sign_in import BuyerSession
from coopnode.shop.orders import addresses
from coopnode.shop.site import csrf
from coopnode.shop.site.admin.auth import Form
from coopnode.shop.site.flash import ACCOUNT_SAVED, flash
from coopnode.shop.site.redirects import see_other

_CONTACT_FIELDS = ("email", "phone", "vat_id", "peppol")


async def show_registration(
    auth: BuyerAuth,
    request: web.Request,
    session: BuyerSession,
    form: Form | None = None,
    error: NodeError | None = None,
) -> web.Response:
    """Offer a buyer without a company to accept an invitation, to register a company or to import one."""

    def build(tx: Transaction, _catalog: CatalogReader) -> Json:
        invitations = tx.table(CompanyTable).list_invitations(session.user.email)
        return {
            "invitations": [tx.table(CompanyTable).get(row.account_id) for row in invitations],
            **_get_address_choices(),
        }

    context = auth.node.context
    country = await auth.node.read(get_shop_country, context)
    form = {"currency": context.config.currency, "billing_country": country, **(form or {})}
    return await auth.render(request, session, "company/register", build, form=form, error=error)


_IMPORTED = flash(
    "imported",
    "The company account has been imported. Close it on the old site once its orders there are finished.",
    for_buyers=True,
)


def create_registration_routes(auth: BuyerAuth) -> Iterator[web.RouteDef]:
    """Return the routes by which a buyer comes to belong to a company."""
    node = auth.node
    import_lock = asyncio.Lock()

    async def register(request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Register a company, or accept the invitation of the one named by `company`."""
        user_id = session.user.user_id
        account_id = form.get("company", "")
        try:
            if account_id.isascii() and account_id.isdigit() and len(account_id) < 20:
                await node.write(users.accept_invitation, user_id, int(account_id))
            else:
                await node.write(registration.register_company, node.context, user_id, _parse_details(form))
        except NodeError as error:
            return await show_registration(auth, request, session, form, error)
        return see_other(COMPANY_PATH)

    async def import_file(request: web.Request) -> web.Response:
        """Import a company account that was exported on another node."""
        session = await auth.find_session(request)
        if session is None:  # before a large body is read
            return see_other(SIGN_IN_PATH, next=COMPANY_PATH)
        upload = (await read_posted_form(request, transfer.MAX_ARCHIVE_BYTES + MAX_BODY_BYTES)).get_file("file")
        form = await auth.read_form(request)
        csrf.check_csrf_token(session.token, form)

        def read() -> transfer.CompanyArchive:
            return transfer.decrypt_archive(upload.file.read() if upload else b"", form.get("passphrase", ""))

        try:
            async with import_lock:  # bounds the memory that strangers can claim
                archive = await asyncio.to_thread(read)
                await node.run_action(
                    lambda tx: transfer.import_company(tx, node.context, session.user.user_id, archive)
                )
        except NodeError as error:
            if session.business is not None:
                raise
            return await show_registration(auth, request, session, {"is_import": "1"}, error)
        return see_other(COMPANY_PATH, done=_IMPORTED)

    yield auth.form_route(f"{COMPANY_PATH}/register", register, page=COMPANY_PATH)
    yield web.post(f"{COMPANY_PATH}/import", import_file)


def create_user_routes(auth: BuyerAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the list of users."""
    context = auth.node.context

    def build(tx: Transaction, _catalog: CatalogReader, access: CompanyAccess, request: web.Request) -> Json:
        rows = tx.table(CompanyTable).list_users(access.company.account_id)
        currency = access.company.currency
        edited = next((user for user in rows if user.email == request.query.get("edit")), None)
        form = {"roles": str(int(CompanyRole.REQUESTER))}
        if edited is not None:
            limits = {"order_limit": edited.order_limit_minor, "monthly_limit": edited.monthly_limit_minor}
            form = {name: format_amount(minor, currency) for name, minor in limits.items() if minor is not None}
            form["roles"] = "\n".join(str(int(role)) for role in edited.roles)
        return {"users": rows, "edited": edited, "form": form, "role_labels": users.ROLE_LABELS}

    def save_user(tx: Transaction, access: CompanyAccess, form: Form) -> None:
        roles = CompanyRole(sum(role for role in CompanyRole if str(int(role)) in form.get("roles", "").split()))
        limits = parse_limit(form, "order_limit", access), parse_limit(form, "monthly_limit", access)
        users.save_user(tx, context, access, CompanyUserRow(0, form.get("email", ""), roles, *limits))

    def remove_user(tx: Transaction, access: CompanyAccess, form: Form) -> None:
        removal.remove_user(tx, context, access.company.account_id, form.get("user", ""))

    page = CompanyPage(auth, f"{COMPANY_PATH}/users", "users", build, CompanyRole.ADMINISTRATOR)
    yield from (page.route, page.admin_route("", save_user), page.admin_route("/remove", remove_user))


def create_cost_center_routes(auth: BuyerAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the list of cost centers."""

    def build(tx: Transaction, _catalog: CatalogReader, access: CompanyAccess, request: web.Request) -> Json:
        centers = tx.table(CompanyTable).list_cost_centers(access.company.account_id)
        name = request.query.get("edit", "")
        budget = "" if (minor := centers.get(name)) is None else format_amount(minor, access.company.currency)
        return {"cost_centers": centers, "form": {"name": name, "budget": budget}}

    def save(tx: Transaction, access: CompanyAccess, form: Form) -> None:
        budget_minor = parse_limit(form, "budget", access)
        registration.save_cost_center(tx, access.company.account_id, form.get("name", ""), budget_minor)

    def delete(tx: Transaction, access: CompanyAccess, form: Form) -> None:
        tx.table(CompanyTable).delete_cost_center(access.company.account_id, form.get("name", ""))

    page = CompanyPage(auth, f"{COMPANY_PATH}/cost-centers", "cost_centers", build, CompanyRole.ADMINISTRATOR)
    yield from (page.route, page.admin_route("", save), page.admin_route("/delete", delete))


def create_settings_routes(auth: BuyerAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the billing data, and those for exporting, leaving and closing."""
    node = auth.node
    export_lock = asyncio.Lock()

    def build(_tx: Transaction, _catalog: CatalogReader, access: CompanyAccess, _request: web.Request) -> Json:
        details = registration.get_details(access.company)
        saved = to_address_fields(details.address, "billing") | {
            name: getattr(details, name) for name in (*_CONTACT_FIELDS, "currency")
        }
        return {"details": details, "saved": saved, "role_labels": users.ROLE_LABELS, **_get_address_choices()}

    def save_details(tx: Transaction, access: CompanyAccess, form: Form) -> None:
        registration.save_details(tx, access.company, _parse_details(form))

    async def export(_request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Download the account with its key and history."""
        user_id = session.user.user_id
        with_invoices = "without_invoices" not in form
        async with export_lock:
            data = await node.read(
                lambda tx: transfer.export_company(
                    tx, node.context, user_id, with_invoices=with_invoices, with_history="without_history" not in form
                )
            )
            file = await asyncio.to_thread(transfer.encrypt_archive, node.context.env, data, form.get("passphrase", ""))
        await node.write(transfer.report_export, node.context, user_id)
        return download_response(file, "company.coopnode", "application/octet-stream")

    async def replace_key(_request: web.Request, session: BuyerSession, _form: Form) -> web.Response:
        """Revoke all earlier exports."""
        await node.run_action(lambda tx: transfer.replace_key(tx, node.context, session.user.user_id))
        return see_other(page.path, done=ACCOUNT_SAVED)

    async def leave(_request: web.Request, session: BuyerSession, _form: Form) -> web.Response:
        """Leave the company."""
        await node.write(removal.remove_user, node.context, session.buying_account_id, session.user.email)
        return see_other(ACCOUNT_PATH)

    async def close(_request: web.Request, session: BuyerSession, _form: Form) -> web.Response:
        """Delete the company from this node."""
        await node.run_action(lambda tx: transfer.close_company(tx, node.context, session.user.user_id))
        return see_other(ACCOUNT_PATH, done="company_closed")

    page = CompanyPage(auth, f"{COMPANY_PATH}/settings", "settings", build)
    yield from (page.route, page.admin_route("", save_details), page.form_route("/leave", leave))
    yield page.form_route("/export", export, fresh=True)
    yield page.form_route("/key", replace_key)
    yield page.form_route("/close", close, fresh=True)


def _parse_details(form: Form) -> CompanyDetails:
    contact = {name: form.get(name, "").strip() for name in _CONTACT_FIELDS}
    return CompanyDetails(parse_address(form, "billing"), parse_currency(form.get("currency", "")), **contact)


def _get_address_choices() -> Json:
    return {
        "get_address_rules": addresses.get_address_rules,
        "countries": list_countries(addresses.list_country_codes()),
    }
