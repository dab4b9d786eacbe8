"""What the pages of a company account share: the check of the user's role, and forms that come back with an error."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from aiohttp import web
from msgspec import Struct

from coopnode.common.errors import NodeError
from coopnode.common.money import parse_price_input
from coopnode.common.schemas import Json
from coopnode.modules.companies import users
from coopnode.modules.companies.tables import CompanyRole
from coopnode.modules.companies.users import ALL_ROLES, COMPANY_PATH, CompanyAccess
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.pages.session import BuyerAuth
from coopnode.shop.buyers.sign_in import BuyerSession
from coopnode.shop.site.admin.auth import Form
from coopnode.shop.site.flash import ACCOUNT_SAVED
from coopnode.shop.site.redirects import see_other

CompanyAction = Callable[[Transaction, CompanyAccess, Form], object]


class CompanyPage(Struct, frozen=True):
    """A page for a company's users who have any of *roles*."""

    auth: BuyerAuth
    path: str
    template: str
    """Its name in `shop/account/company/`."""
    build: Callable[[Transaction, CatalogReader, CompanyAccess, web.Request], Json]
    roles: CompanyRole = ALL_ROLES

    @property
    def route(self) -> web.RouteDef:
        """The route that shows the page."""
        return self.auth.page_route(self.path, self.show)

    async def show(
        self, request: web.Request, session: BuyerSession, form: Form | None = None, error: NodeError | None = None
    ) -> web.Response:
        """Show the page, with a rejected *form* and its *error* if there is one."""
        if session.business is None and error is None:
            return see_other(COMPANY_PATH)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            access = users.require_access(tx, session.user.user_id, self.roles)
            values = get_layout_values(access) | self.build(tx, catalog, access, request)
            return values if form is None else values | {"form": form}

        return await self.auth.render(request, session, f"company/{self.template}", build, error=error)

    def form_route(
        self,
        suffix: str,
        handler: Callable[[web.Request, BuyerSession, Form], Awaitable[web.Response]],
        *,
        fresh: bool = False,
    ) -> web.RouteDef:
        """Return the route of one of the page's forms. If *handler* raises NodeError, the page shows it."""

        async def handle(request: web.Request, session: BuyerSession, form: Form) -> web.Response:
            try:
                return await handler(request, session, form)
            except NodeError as error:
                return await self.show(request, session, form, error)

        page = COMPANY_PATH if "{" in self.path else self.path
        return self.auth.form_route(self.path + suffix, handle, page=page, fresh=fresh)

    def admin_route(self, suffix: str, action: CompanyAction) -> web.RouteDef:
        """Return the route of a form that runs *action* for an administrator, and then returns to the page."""

        async def handle(_request: web.Request, session: BuyerSession, form: Form) -> web.Response:
            await self.auth.node.write(
                lambda tx: action(tx, users.require_access(tx, session.user.user_id, CompanyRole.ADMINISTRATOR), form)
            )
            return see_other(self.path, done=ACCOUNT_SAVED)

        return self.form_route(suffix, handle)


def get_layout_values(access: CompanyAccess) -> Json:
    """Return what `company/layout.html` needs."""
    return {"access": access, "CompanyRole": CompanyRole}


def parse_limit(form: Form, name: str, access: CompanyAccess) -> int | None:
    """Return an amount in the company's currency, or None if the field is empty. Raises InvalidInputError."""
    text = form.get(name, "").strip()
    return parse_price_input(text, access.company.currency, name) if text else None
