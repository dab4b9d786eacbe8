"""The pages for the shopping lists in a buyer's account."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.common.schemas import Json
from coopnode.modules.shopping import account_lists, models
from coopnode.modules.shopping.tables import AccountListTable, ShoppingListRow
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import sign_in
from coopnode.shop.buyers.pages.session import ACCOUNT_PATH, BuyerAuth
from coopnode.shop.buyers.sign_in import BuyerSession
from coopnode.shop.site.admin.auth import Form
from coopnode.shop.site.flash import ACCOUNT_SAVED
from coopnode.shop.site.redirects import see_other

LISTS_PATH = f"{ACCOUNT_PATH}/lists"


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the routes of the saved shopping lists. All of a company's users see the lists that one of them shares."""
    node = services.node
    auth = BuyerAuth(services.node)

    def get_account_id(tx: Transaction, session: BuyerSession, form: Form) -> int:
        if "shared" not in form:
            return session.user.account_id
        business = sign_in.find_business(tx, node.context, session.token)
        if business is None or not business.can_edit_lists:
            raise NodeError(
                "For this you need the role '{role}'. Ask an administrator of your company.",
                role=Message("Requester"),
                status=403,
                code="missing_role",
            )
        return business.account_id

    async def show_lists(
        request: web.Request, session: BuyerSession, form: Form | None = None, error: NodeError | None = None
    ) -> web.Response:
        """List the saved lists. If *form* holds a list, ask for its name."""

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            def load(account_id: int) -> list[tuple[ShoppingListRow, str]]:
                rows = tx.table(AccountListTable).list_lists(account_id)
                return [(row, models.decode_list_link(row.encoded).text) for row in rows]

            shared = [] if session.business is None else load(session.business.account_id)
            return {"lists": load(session.user.account_id), "shared_lists": shared}

        return await auth.render(request, session, "lists", build, form=form, error=error)

    async def name_list(request: web.Request) -> web.Response:
        """Take a list from the shopping list page, which has no session, and ask for its name or for a sign-in."""
        encoded = (await auth.read_form(request)).get("list", "")
        session = await auth.find_session(request)
        if session is None:
            return await auth.render(request, None, "sign_in", form={"next": f"/list#{encoded}"})
        return await show_lists(request, session, {"list": encoded})

    async def save_list(request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Save a list under a name."""
        name = form.get("name", "")
        encoded = form.get("list", "")
        now_ms = node.context.env.now_ms()
        try:
            await asyncio.to_thread(lambda: models.decode_list_link(encoded).parse_lines())  # may be too long
            await node.write(
                lambda tx: account_lists.save_list(tx, get_account_id(tx, session, form), name, encoded, now_ms)
            )
        except InvalidInputError as error:
            return await show_lists(request, session, form, error)
        return see_other(LISTS_PATH, done=ACCOUNT_SAVED)

    async def delete_list(_request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Delete a list by name."""
        await node.write(
            lambda tx: tx.table(AccountListTable).delete_list(get_account_id(tx, session, form), form.get("name", ""))
        )
        return see_other(LISTS_PATH)

    yield auth.page_route(LISTS_PATH, show_lists)
    yield web.post(f"{LISTS_PATH}/new", name_list)
    yield auth.form_route(LISTS_PATH, save_list, page=LISTS_PATH)
    yield auth.form_route(f"{LISTS_PATH}/delete", delete_list, page=LISTS_PATH)
