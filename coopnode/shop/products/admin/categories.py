"""Admin page for mapping the seller's own categories onto the co-op's tree."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count, takewhile

from aiohttp import web

from coopnode.common import i18n
from coopnode.node.catalog.categories.rpc_schemas import ListCategories, MapCategories
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import SAVED
from coopnode.shop.site.redirects import see_other

PATH = "/admin/categories"
ROWS_PER_PAGE = 25
"""Each row repeats the whole tree in its drop-down list."""


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the category mapping routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """List own categories, the unclear ones first. `q` filters by name, and `page` counts from 1."""
        overview = await admin.execute(request, ListCategories(i18n.get_locale()))
        text = request.query.get("q", "").strip()
        page_text = request.query.get("page", "")
        matches = [entry for entry in overview.own if text.casefold() in entry.name.casefold()]
        matches.sort(key=lambda entry: entry.result is not None)
        page_count = max(1, -(-len(matches) // ROWS_PER_PAGE))
        page = min(max(int(page_text[:9]) if page_text.isdecimal() else 1, 1), page_count)
        return {
            "rows": matches[(page - 1) * ROWS_PER_PAGE : page * ROWS_PER_PAGE],
            "choices": [(category.id, " › ".join(category.labels)) for category in overview.tree],
            "entered": _read_choices(form),
            "unclear_count": sum(entry.result is None for entry in overview.own),
            "filter_text": text,
            "page_number": page,
            "page_count": page_count,
        }

    async def save_mappings(request: web.Request, form: Form) -> web.StreamResponse:
        """Save the choices of one page."""
        await admin.execute(request, MapCategories(_read_choices(form)))
        kept = {name: request.query[name] for name in ("q", "page") if request.query.get(name)}
        return see_other(PATH, **kept, done=SAVED)

    page = AdminPage(admin, PATH, "admin/categories.html", load)
    yield page.route(ListCategories)
    yield page.form("", save_mappings, MapCategories)


def _read_choices(form: Form) -> dict[str, str]:
    rows = takewhile(lambda index: f"name{index}" in form, count())
    return {form[f"name{index}"]: form.get(f"category{index}", "") for index in rows}
