"""Admin page on which a member hosts sellers who have no server."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.modules.hosting import rpc_schemas as schemas
from coopnode.modules.hosting.operations import remove_moved, summarize_tenant
from coopnode.modules.hosting.tenants import DEFAULT_MAX_DISK_MB, DEFAULT_MAX_LISTINGS, TenantRegistry
from coopnode.shop.governance.admin import joining
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.redirects import see_other

PATH = "/admin/hosting"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the hosting routes. A host can act as any of its tenants, so all of them are for the owner only."""
    node = admin.node

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the hosted sellers with their state and resource use."""
        registry = TenantRegistry(node.context.data_dir)
        config = node.context.config
        tenants = await asyncio.to_thread(registry.list_all)
        summaries = await asyncio.gather(*(asyncio.to_thread(summarize_tenant, tenant) for tenant in tenants))
        return {
            "tenants": summaries,
            "urls": {tenant.name: tenant.get_public_url("", config.tenant_url_pattern) for tenant in tenants},
            "applications": (await admin.execute(request, schemas.ListHostingRequests())).requests,
            "is_member": node.context.is_member,
            "is_hosted": bool(config.hosting_url),
            "has_public_url": bool(config.public_url),
            "form": {"max_listings": str(DEFAULT_MAX_LISTINGS), "max_disk_mb": str(DEFAULT_MAX_DISK_MB), **form},
            "added": None,
            "login": None,
        }

    async def add_tenant(request: web.Request, form: Form) -> web.StreamResponse:
        """Create a hosted seller, and show their recovery key and login link this once."""
        errors = FormErrors()
        with errors.catch():
            tenant = schemas.AddTenant(
                form.get("name", "").strip().lower(),
                joining.parse_name(form, "shop_name"),
                is_associate=bool(form.get("is_associate")),
                max_listings=_parse_limit(form, "max_listings"),
                max_disk_mb=_parse_limit(form, "max_disk_mb"),
            )
            with errors.catch("name"):
                added = await admin.execute(request, tenant)
        if errors:
            return await page.render(request, form, errors)
        try:
            login = await admin.execute(request, schemas.CreateTenantLogin(added.seller, is_invitation=True))
        except NodeError:  # the recovery key must be shown even so; a new link is one click away
            login = None
        return await page.render(request, added=added, login=login)

    async def manage_tenant(request: web.Request, form: Form) -> web.StreamResponse:
        """Start, stop or remove a hosted seller, change their limits or domains, or create a login link."""
        name = form.get("name", "")
        match request.match_info["action"]:
            case "start":
                limits = _parse_limit(form, "listings"), _parse_limit(form, "disk_mb")
                domains = tuple(form["domains"].replace(",", " ").split()) if "domains" in form else None
                await admin.execute(request, schemas.StartTenant(name, None, *limits, domains))
            case "stop":
                await admin.execute(request, schemas.StopTenant(name))
            case "remove":
                await remove_moved(node, name)
            case _:
                login = await admin.execute(request, schemas.CreateTenantLogin(name, is_invitation=True))
                return await page.render(request, login=login)
        return see_other(PATH)

    async def decide_application(request: web.Request, form: Form) -> web.StreamResponse:
        """Approve or decline an application to be hosted."""
        name = None if "decline" in form else form.get("name", "").strip().lower()
        await admin.execute(request, schemas.DecideHostingRequest(form.get("id", ""), name))
        return see_other(PATH)

    page = AdminPage(admin, PATH, "admin/tenants.html", load)
    yield page.route(schemas.ListHostingRequests)
    yield page.form("/{action:start|stop|remove|login}", manage_tenant, schemas.StopTenant, refill=False)
    yield page.form("/decide", decide_application, schemas.DecideHostingRequest, refill=False)
    yield admin.form_route(PATH, add_tenant, schemas.AddTenant)


def _parse_limit(form: Form, field: str) -> int | None:
    text = form.get(field, "").strip()
    if text and not (
        text.isascii() and text.isdigit() and len(text) < 12 and 0 < int(text) <= schemas.MAX_TENANT_LIMIT
    ):
        error = InvalidInputError("Enter a whole number from 1 to {limit}.", limit=schemas.MAX_TENANT_LIMIT)
        raise error.for_field(field)
    return int(text) if text else None
