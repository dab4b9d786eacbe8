"""The editor for the site operator's legal pages."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.accounts.permissions import Permission
from coopnode.catalog.queries import CatalogReader
from coopnode.common.schemas import Json
from coopnode.node.legal_pages import MAX_LEGAL_PAGE_LENGTH, LegalPage, load_legal_page, save_legal_page
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.forms import FormErrors
from coopnode.web.middleware.redirects import see_other

MAX_FORM_BYTES = len(LegalPage) * MAX_LEGAL_PAGE_LENGTH * 12
"""A character takes up to 12 bytes when it is percent-encoded."""


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the editor."""

    async def show_editor(request: web.Request) -> web.StreamResponse:
        """Show the editor for the imprint, the terms and the privacy notice."""
        return await render(request, {}, FormErrors())

    async def render(request: web.Request, form: Form, errors: FormErrors) -> web.StreamResponse:
        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            return {
                "form": {page.value: form.get(page, load_legal_page(tx, page)) for page in LegalPage},
                "errors": errors,
                "retention_days": admin.node.context.config.guest_retention_days,
            }

        return await admin.render_page(request, "admin/legal_pages.html", build, status=400 if errors else 200)

    async def save_pages(request: web.Request, form: Form) -> web.StreamResponse:
        """Publish the legal pages."""

        def save(tx: Transaction) -> None:
            for page in LegalPage:
                if page in form:
                    save_legal_page(tx, page, form[page])

        errors = FormErrors()
        with errors.catch():
            await admin.node.write(save)
        return await render(request, form, errors) if errors else see_other("/admin/legal", done="saved")

    yield admin.page_route("/admin/legal", show_editor, Permission.SETTINGS_READ)
    yield admin.form_route("/admin/legal", save_pages, Permission.SETTINGS_WRITE, max_bytes=MAX_FORM_BYTES)
