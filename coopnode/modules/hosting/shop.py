"""The pages on which an invited visitor asks to be hosted and, once approved, sets up their shop."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import replace

from coopnode.accounts import passwords, users
from coopnode.common.email_addresses import normalize_email
from coopnode.common.errors import InvalidInputError
from coopnode.core import keystore
from coopnode.governance.members.rpc_schemas import JoinCoop
from coopnode.modules.hosting import applications
from coopnode.modules.hosting.service import HostingService
from coopnode.modules.hosting.tenants import HostedTenant, TenantRegistry
from coopnode.node.setup.builder import NodeBuilder
from coopnode.protocol.governance.invitation import format_invitation, parse_invitation
from coopnode.web.admin import joining
from coopnode.web.admin.auth import Form, read_form
from coopnode.web.admin.forms import FormErrors
from coopnode.web.middleware import csrf
from coopnode.web.middleware.redirects import see_other
from coopnode.web.rendering import templates
from coopnode.web.services.container import WebServices
from coopnode.web.setup import wizard

PATH = "/join/{token:[0-9a-f]{32}}"


class TenantSetup(wizard.SetupWizard):
    """The wizard's account, shop and co-op steps as one form, then its last step. A visitor cannot restore anything."""

    async def submit(self, request: web.Request, form: Form, errors: FormErrors, join: JoinCoop) -> None:
        """Run the step that is due. A repeated form changes nothing. Raises NodeError."""
        if self._draft.sheet is None:
            await self._save_account(request, form, errors)
            await self._save_shop(request, form, errors)
            if not errors:
                await asyncio.to_thread(self._builder.start_coop, join)
        elif form.get("is_saved") and (owner := self._draft.owner):
            await asyncio.to_thread(
                self._builder.install,
                lambda tx, _: tx.users.list_all() or users.create_first_owner(tx, owner.username, owner.password_hash),
            )


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the applicant's routes."""
    node, context = services.node, services.node.context

    async def apply(request: web.Request) -> web.StreamResponse:
        """Ask to be hosted. The invitation page chooses the token, so that sending its form twice asks once."""
        csrf.check_origin(request, context.config.public_url)
        form, errors, token = await read_form(request), FormErrors(), request.match_info["token"]
        with errors.catch():
            name, email = joining.parse_name(form, "name"), normalize_email(form.get("email", ""))
            if not email:
                raise InvalidInputError("Enter an email address such as shop@example.org.").for_field("email")
            application = applications.HostingApplication(name, email, form.get("invitation", ""), context.env.now_ms())
            await node.write(applications.add, context, _get_id(request), application)
        if not errors:
            return see_other(f"/join/{token}")
        values = {"form": form, "errors": errors, "token": token, "is_hosted": False}
        return await templates.render_page(node, request, "shop/invitation.html", values, status=400)

    async def set_up(request: web.Request) -> web.StreamResponse:
        """Show the state of an application to be hosted, or take the next step in setting up the shop."""
        if request.method == "POST":
            csrf.check_origin(request, context.config.public_url)
        form = await read_form(request) if request.method == "POST" else {}
        await node.read(applications.require, _get_id(request))  # strangers start no service and take no lock
        async with node.services.get(HostingService).supervisor.lock:
            return await advance(request, form, FormErrors())

    async def advance(request: web.Request, form: Form, errors: FormErrors) -> web.StreamResponse:
        application, sheet, shop_url = await node.read(applications.require, _get_id(request)), None, ""
        name, registry = application.tenant_name, TenantRegistry(context.data_dir)
        data_dir = registry.get_data_dir(name)
        if application.status == "approved" and not data_dir.exists():
            sheet = applications.reserve_name(registry, _get_id(request), name).sheet
            if sheet and "download" in request.query:
                return wizard.send_sheet(sheet, context.env.now_ms())
            if form:
                urls = tuple(dict.fromkeys([*node.reachability.advertised_urls, node.local_url]))
                join = JoinCoop(format_invitation(replace(parse_invitation(application.invitation), endpoints=urls)))
                with errors.catch(), data_dir.lock():
                    setup = TenantSetup(NodeBuilder(data_dir, context.env), context.config, lambda: None)
                    await setup.submit(request, form, errors, join)
        if application.status == "approved" and data_dir.exists():
            if all(tenant.name != name for tenant in registry.list_all()):  # also after a crash just before this
                data_dir.setup_draft.unlink(missing_ok=True)
                registry.save(
                    HostedTenant(name, data_dir, keystore.load_keys(data_dir.keys, None).identity.member_id.hex())
                )
                await node.services.get(HostingService).supervisor.start_tenant(name, None)
            application.status = "done"
            await node.write(applications.save, _get_id(request), application)
        if application.status == "done":
            shop_url = registry.get(name).get_public_url("", context.config.tenant_url_pattern)
        if form and not errors:
            return see_other(request.path)
        defaults = {"name": application.name, "email": application.email, "username": application.email}
        values = {
            "state": application.status,
            "code": _get_id(request)[:8],
            "sheet": sheet,
            "shop_url": shop_url,
            "path": request.path,
            "form": {**defaults, **form, "password": ""},
            "errors": errors,
            "min_password_length": passwords.MIN_PASSWORD_CHARS,
        }
        return templates.render_standalone_page(request, "shop/hosting.html", values, status=400 if errors else 200)

    yield web.post(f"{PATH}/apply", apply)
    yield web.get(PATH, set_up)
    yield web.post(PATH, set_up)


def _get_id(request: web.Request) -> str:
    return hashlib.sha256(request.match_info["token"].encode()).hexdigest()
