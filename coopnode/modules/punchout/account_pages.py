"""The page on which a company's administrator connects its procurement system."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.schemas import Json
from coopnode.modules.companies.account_pages.frame import CompanyPage
from coopnode.modules.companies.tables import CompanyRole, CompanyTable
from coopnode.modules.companies.users import COMPANY_PATH, CompanyAccess
from coopnode.modules.punchout import service
from coopnode.modules.punchout.pages import CXML_PATH, OCI_PATH, get_site_url
from coopnode.modules.punchout.service import ConnectionSettings
from coopnode.modules.punchout.tables import PUNCHOUT_JOB, PunchOutTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.pages.session import BuyerAuth
from coopnode.shop.buyers.sign_in import BuyerSession
from coopnode.shop.site.admin.auth import Form
from coopnode.shop.site.flash import ACCOUNT_SAVED
from coopnode.shop.site.redirects import see_other

MAX_SHOWN_DOCUMENTS = 50


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the routes of the PunchOut settings."""
    auth = BuyerAuth(services.node)
    node = auth.node

    def build(tx: Transaction, _catalog: CatalogReader, access: CompanyAccess, request: web.Request) -> Json:
        account_id = access.company.account_id
        site = get_site_url(node, request)
        connection = tx.table(PunchOutTable).get_connection(account_id)
        form = {"identity": access.company.customer_id.hex()[:16], "secret": service.generate_token(node.context)}
        if connection is not None:
            form = {} if connection.secret else form
            form |= {name: getattr(connection, name) for name in ("identity", "return_urls", "outbound_url")}
        documents = [
            (row, tx.table(CompanyTable).get_purchase(row.cart_id), tx.jobs.get(PUNCHOUT_JOB, row.payload_id))
            for row in tx.table(PunchOutTable).list_documents(account_id, MAX_SHOWN_DOCUMENTS)
        ]
        return {
            "is_connected": connection is not None,
            "has_secret": connection is not None and bool(connection.secret),
            "form": form,
            "cxml_url": site + CXML_PATH,
            "oci_url": site + OCI_PATH,
            "documents": documents,
        }

    async def save(_request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Create or change the connection."""
        settings = ConnectionSettings(**{name: form.get(name, "").strip() for name in ConnectionSettings.__slots__})
        await node.write(service.save_connection, node.context, session.user.user_id, settings)
        return see_other(page.path, done=ACCOUNT_SAVED)

    page = CompanyPage(auth, f"{COMPANY_PATH}/punchout", "punchout", build, CompanyRole.ADMINISTRATOR)
    yield page.route
    yield page.form_route("", save, fresh=True)
    yield page.admin_route(
        "/retry", lambda tx, access, _form: tx.table(PunchOutTable).requeue(access.company.account_id)
    )
    yield page.admin_route(
        "/delete", lambda tx, access, _form: tx.table(PunchOutTable).delete_connection(access.company.account_id)
    )
