"""Admin pages for saved shopping lists, which are stored only on this node."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.modules.shopping.rpc_schemas import ListShoppingLists, RemoveShoppingList, SaveShoppingList
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/shopping-lists"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for saved shopping lists."""

    async def show_lists(request: web.Request) -> web.StreamResponse:
        """Show the saved shopping lists."""
        result = await admin.execute(request, ListShoppingLists())
        return await admin.render_page(request, "admin/shopping_lists.html", lambda *_: {"lists": result.lists})

    async def save_list(request: web.Request, form: Form) -> web.StreamResponse:
        """Save a shopping list under a name."""
        await admin.execute(request, SaveShoppingList(name=form.get("name", ""), encoded=form.get("list", "")))
        return see_other(PATH, done="list_saved")

    async def remove_list(request: web.Request, form: Form) -> web.StreamResponse:
        """Delete a saved shopping list."""
        await admin.execute(request, RemoveShoppingList(form.get("name", "")))
        return see_other(PATH, done="gone")

    yield admin.page_route(PATH, show_lists, ListShoppingLists)
    yield admin.form_route(PATH, save_list, SaveShoppingList)
    yield admin.form_route(f"{PATH}/remove", remove_list, RemoveShoppingList)
