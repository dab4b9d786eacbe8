"""Admin pages for saved shopping lists, which are stored only on this node."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.modules.shopping.rpc_schemas import ListShoppingLists, RemoveShoppingList, SaveShoppingList
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.pages import AdminPage, operation_route
from coopnode.shop.site.flash import REMOVED, flash

PATH = "/admin/shopping-lists"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for saved shopping lists."""
    page = AdminPage(admin, PATH, "admin/shopping_lists.html", ListShoppingLists)
    yield page.route(ListShoppingLists)
    yield operation_route(admin, PATH, SaveShoppingList, PATH, flash("list_saved", "List saved."), _parse_form)
    yield page.button("/remove", RemoveShoppingList, REMOVED)


def _parse_form(form: Form) -> SaveShoppingList:
    return SaveShoppingList(form.get("name", ""), encoded=form.get("list", ""))
