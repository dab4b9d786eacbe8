"""Admin pages where elected editors write the co-op's guides. Other members see who the editors are."""

from __future__ import annotations

import re
from collections.abc import Iterator
from urllib.parse import quote

from aiohttp import web

from coopnode.common import i18n
from coopnode.common.errors import NodeError, NotFoundError
from coopnode.modules.guides import rpc_schemas as schemas
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors, parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import REMOVED
from coopnode.shop.site.redirects import see_other

PATH = "/admin/guides"
TEXT_FIELDS = ("title", "text", "name", "language", "note")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the guide editor routes."""

    def base_version_fields(language: str, updated_at_ms: int) -> dict[str, str]:
        """Return the hidden form fields that identify the version of a guide being edited."""
        return {"base_language": language, "base_version_ms": str(updated_at_ms)}

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the co-op's guides, with a form to add one or to edit the one given by `name` and `language`."""
        name = request.query.get("name", "")
        language = request.query.get("language", i18n.get_locale())
        if name and not form:
            guide = await admin.execute(request, schemas.GetGuide(name, language))
            stored = {"title": guide.title, "text": guide.text, "name": guide.name, "language": guide.language}
            stored |= {"members_only": "1"} if guide.members_only else {}
            form = stored | base_version_fields(guide.language, guide.updated_at_ms)
        guide_list = await admin.execute(request, schemas.ListGuides(i18n.get_locale()))
        return {
            "guides": guide_list.guides,
            "is_editor": guide_list.is_editor,
            "form": form or {"language": language},
            "base_language": form.get("base_language", ""),
            "base_version_ms": form.get("base_version_ms", "0"),
        }

    async def save_guide(request: web.Request, form: Form) -> web.StreamResponse:
        """Publish a new guide or a new version."""
        fields = {name: form.get(name, "").replace("\r\n", "\n") for name in TEXT_FIELDS}
        base_ms = form.get("base_version_ms", "")
        has_base = re.fullmatch("[0-9]{1,16}", base_ms) and form.get("base_language") == fields["language"]
        guide = schemas.SetGuide(
            **fields, members_only="members_only" in form, base_version_ms=int(base_ms) if has_base else 0
        )
        try:
            saved = await admin.execute(request, guide)
        except NodeError as error:
            if error.code == "edit_conflict":  # saving again overwrites the current version
                latest_ms = await get_latest_version_ms(request, fields["name"], fields["language"])
                form = {**form, **base_version_fields(fields["language"], latest_ms)}
            return await page.render(request, form, FormErrors.of(error))
        return see_other(f"/guides/{quote(saved.name)}", language=saved.language)

    async def confirm_guide(request: web.Request, form: Form) -> web.StreamResponse:
        """Confirm having read the version that the page showed."""
        confirmation = parse_form(schemas.ConfirmGuide, form)
        await admin.execute(request, confirmation)
        return see_other(f"/guides/{quote(confirmation.name)}?language={quote(confirmation.language)}#readers")

    async def get_latest_version_ms(request: web.Request, name: str, language: str) -> int:
        try:
            guide = await admin.execute(request, schemas.GetGuide(name, language))
        except NotFoundError:
            return 0
        return guide.updated_at_ms if guide.language == language else 0

    page = AdminPage(admin, PATH, "admin/guide_editor.html", load)
    yield page.route(schemas.SetGuide)
    yield page.action("/remove", schemas.RemoveGuide, REMOVED, refill=False)
    yield admin.form_route(PATH, save_guide, schemas.SetGuide)
    yield admin.form_route(f"{PATH}/confirm", confirm_guide, schemas.ConfirmGuide)
