"""Admin pages where elected editors write the co-op's guides. Other members see who the editors are."""

from __future__ import annotations

from collections.abc import Iterator
from urllib.parse import quote

from aiohttp import web

from coopnode.common import i18n
from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.i18n import translate_message
from coopnode.common.permissions import Permission
from coopnode.modules.guides.rpc_schemas import GetGuide, ListGuides, RemoveGuide, SetGuide
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/guides"
TEXT_FIELDS = ("title", "text", "name", "language", "note")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the guide editor routes."""

    async def show_editor(request: web.Request) -> web.StreamResponse:
        """List the co-op's guides, with a form to add one or to edit the one given by `name` and `language`."""
        name, language = request.query.get("name", ""), request.query.get("language", i18n.get_locale())
        if not name:
            return await render(request, {"language": language}, "")
        guide = await admin.execute(request, GetGuide(name, language))
        fields = {"title": guide.title, "text": guide.text, "name": guide.name, "language": guide.language}
        fields |= {"members_only": "1"} if guide.members_only else {}
        return await render(request, fields | base_version_fields(guide.language, guide.updated_at_ms), "")

    def base_version_fields(language: str, updated_at_ms: int) -> dict[str, str]:
        """Return the hidden form fields that identify the version of a guide being edited."""
        return {"base_language": language, "base_version_ms": str(updated_at_ms)}

    async def render(request: web.Request, form: Form, error_message: str, status: int = 200) -> web.StreamResponse:
        guide_list = await admin.execute(request, ListGuides(i18n.get_locale()))
        values = {
            "guides": guide_list.guides,
            "is_editor": guide_list.is_editor,
            "form": {name: form.get(name, "") for name in (*TEXT_FIELDS, "members_only")},
            "base_language": form.get("base_language", ""),
            "base_version_ms": form.get("base_version_ms", "0"),
            "error_message": error_message,
        }
        return await admin.render_page(request, "admin/guide_editor.html", lambda *_: values, status=status)

    async def save_guide(request: web.Request, form: Form) -> web.StreamResponse:
        """Publish a new guide or a new version."""
        fields = {name: form.get(name, "").replace("\r\n", "\n") for name in TEXT_FIELDS}
        base_ms = form.get("base_version_ms", "")
        has_base_version = (
            base_ms.isascii()
            and base_ms.isdigit()
            and len(base_ms) < 17
            and form.get("base_language") == fields["language"]
        )
        try:
            saved = await admin.execute(
                request,
                SetGuide(
                    **fields,
                    members_only="members_only" in form,
                    base_version_ms=int(base_ms) if has_base_version else 0,
                ),
            )
        except NodeError as error:
            if error.code == "edit_conflict":  # saving again overwrites the current version
                latest_ms = await get_latest_version_ms(fields["name"], fields["language"])
                form = {**form, **base_version_fields(fields["language"], latest_ms)}
            return await render(request, form, translate_message(error), 400)
        return see_other(f"/guides/{quote(saved.name)}", language=saved.language)

    async def get_latest_version_ms(name: str, language: str) -> int:
        try:
            guide = await admin.node.execute(GetGuide(name, language))
        except NotFoundError:
            return 0
        return guide.updated_at_ms if guide.language == language else 0

    async def remove_guide(request: web.Request, form: Form) -> web.StreamResponse:
        """Delete one language version of a guide."""
        try:
            await admin.execute(request, RemoveGuide(form.get("name", ""), form.get("language", "")))
        except NodeError as error:
            return await render(request, {"language": i18n.get_locale()}, translate_message(error), 400)
        return see_other(PATH, done="gone")

    yield admin.page_route(PATH, show_editor, Permission.GOVERNANCE_VOTE)
    yield admin.form_route(PATH, save_guide, SetGuide)
    yield admin.form_route(f"{PATH}/remove", remove_guide, RemoveGuide)
