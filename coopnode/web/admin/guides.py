"""Admin pages where elected editors write the co-op's guides. Other members see who the editors are."""

from __future__ import annotations

from collections.abc import Iterator
from urllib.parse import quote

from aiohttp import web

from coopnode.common import i18n
from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.i18n import translate_message
from coopnode.web.admin.auth import AdminAuth, Form, see_other

PATH = "/admin/guides"
TEXT_FIELDS = ("title", "text", "name", "language", "note")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the guide editor routes."""

    async def show_editor(request: web.Request) -> web.StreamResponse:
        """List the guides with a form to add one or edit `name` in `language`."""
        name, language = request.query.get("name", ""), request.query.get("language", i18n.get_locale())
        if not name:
            return await render(request, {"language": language}, "")
        guide = await admin.run_operation("guide.show", name=name, language=language)
        fields = {field: guide[field] for field in TEXT_FIELDS if field != "note"}
        fields |= {"for_members": "1"} if guide["for_members"] else {}
        return await render(request, fields | base_version_fields(guide["language"], guide["at_ms"]), "")

    def base_version_fields(language: str, at_ms: int) -> dict[str, str]:
        """Return the hidden fields that identify the version being edited."""
        return {"was": language, "after_ms": str(at_ms)}

    async def render(request: web.Request, form: Form, error_message: str, status: int = 200) -> web.StreamResponse:
        values = {
            **await admin.run_operation("guide.list", language=i18n.get_locale()),
            "one": {name: form.get(name, "") for name in (*TEXT_FIELDS, "for_members")},
            "was": form.get("was", ""),
            "after_ms": form.get("after_ms", "0"),
            "error_message": error_message,
        }
        return await admin.render_page(request, "admin/guide_editor.html", lambda *_: values, status=status)

    async def save_guide(request: web.Request, form: Form) -> web.StreamResponse:
        """Publish a new guide or a new version."""
        fields = {name: form.get(name, "").replace("\r\n", "\n") for name in TEXT_FIELDS}
        after = form.get("after_ms", "")
        has_base_version = (
            after.isascii() and after.isdigit() and len(after) < 17 and form.get("was") == fields["language"]
        )
        try:
            after_ms = int(after) if has_base_version else 0
            saved = await admin.run_operation(
                "guide.write", for_members="for_members" in form, after_ms=after_ms, **fields
            )
        except NodeError as error:
            if error.code == "changed":  # edit conflict: saving again overwrites the current version
                latest_ms = await get_latest_version_ms(fields["name"], fields["language"])
                form = {**form, **base_version_fields(fields["language"], latest_ms)}
            return await render(request, form, translate_message(error), 400)
        return see_other(f"/guides/{quote(saved['name'])}", language=saved["language"])

    async def get_latest_version_ms(name: str, language: str) -> int:
        try:
            guide = await admin.run_operation("guide.show", name=name, language=language)
        except NotFoundError:
            return 0
        return int(guide["at_ms"]) if guide["language"] == language else 0

    async def remove_guide(request: web.Request, form: Form) -> web.StreamResponse:
        """Delete one language version of a guide."""
        try:
            await admin.run_operation("guide.remove", name=form.get("name", ""), language=form.get("language", ""))
        except NodeError as error:
            return await render(request, {"language": i18n.get_locale()}, translate_message(error), 400)
        return see_other(PATH, done="gone")

    yield admin.page_route(PATH, show_editor)
    yield admin.form_route(PATH, save_guide)
    yield admin.form_route(f"{PATH}/remove", remove_guide)
