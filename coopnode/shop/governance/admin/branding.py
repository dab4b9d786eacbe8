"""Admin page for proposing the co-op's logo and colors."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from aiohttp import web

from coopnode.common.branding import BRANDING_PARAMETER, CoopBranding, parse_branding, read_branding
from coopnode.node.governance.rpc_schemas import CreateProposal, GetPolicyParameter, SetPolicyEffect
from coopnode.shop.products.admin.images import MAX_UPLOAD_BYTES, ImageUploader
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.colors import DEFAULT_ACCENT, DEFAULT_BANNER
from coopnode.shop.site.flash import PROPOSED
from coopnode.shop.site.redirects import see_other

PATH = "/admin/branding"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for proposing a logo and colors."""
    node = admin.node
    uploader = ImageUploader(admin.node)

    def get_current() -> CoopBranding:
        coop = node.context.coop
        return read_branding(coop and coop.state.policy.get(BRANDING_PARAMETER))

    async def load(_request: web.Request, form: Form) -> PageValues:
        """Show the co-op's logo and colors, and the form for proposing new ones."""
        current = get_current()
        saved = {"accent": f"#{current.accent or DEFAULT_ACCENT}", "banner": f"#{current.banner or DEFAULT_BANNER}"}
        return {"form": form or saved}

    async def propose_branding(request: web.Request, form: Form) -> web.StreamResponse:
        """Submit a proposal with the chosen colors, and with the uploaded logo or else the current one."""
        errors = FormErrors()
        logo = "" if "remove_logo" in form else get_current().logo
        with errors.catch("file"):
            if digest := await uploader.store_form_file(request):
                logo = f"{node.context.member_id.hex()}/{digest.hex()}"
        if not errors:
            with errors.catch():
                colors = parse_branding(f"accent={form.get('accent', '')} banner={form.get('banner', '')}")
                effect = SetPolicyEffect(name=BRANDING_PARAMETER, value=replace(colors, logo=logo).to_policy_value())
                proposal = await admin.execute(
                    request, CreateProposal(title=form.get("title", "").strip(), effect=effect)
                )
                return see_other(f"/votes/{proposal.id}", done=PROPOSED)
        return await page.render(request, form, errors)

    page = AdminPage(admin, PATH, "admin/branding.html", load)
    yield page.route(GetPolicyParameter)
    yield admin.form_route(PATH, propose_branding, CreateProposal, max_bytes=MAX_UPLOAD_BYTES)
