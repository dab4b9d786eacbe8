"""Admin pages for saved shopping lists, which are stored only on this node."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.web.admin.auth import AdminAuth, Form, see_other

PATH = "/admin/shopping-lists"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the saved list routes."""

    async def show_lists(request: web.Request) -> web.StreamResponse:
        """Show the saved lists."""
        result = await admin.run_operation("shopping_list.show")
        return await admin.render_page(request, "admin/shopping_lists.html", lambda *_: result)

    async def save_list(_: web.Request, form: Form) -> web.StreamResponse:
        """Save a list under a name."""
        await admin.run_operation("shopping_list.keep", name=form.get("name", ""), link=form.get("list", ""))
        return see_other(PATH, done="kept")

    async def remove_list(_: web.Request, form: Form) -> web.StreamResponse:
        """Delete a saved list."""
        await admin.run_operation("shopping_list.remove", name=form.get("name", ""))
        return see_other(PATH, done="gone")

    yield admin.page_route(PATH, show_lists)
    yield admin.form_route(PATH, save_list)
    yield admin.form_route(f"{PATH}/remove", remove_list)
