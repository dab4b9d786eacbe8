"""The pages on which an invited visitor asks to be hosted and, once approved, sets up their shop."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.common.email_addresses import normalize_email
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import use_zone
from coopnode.modules.hosting import applications
from coopnode.modules.hosting.service import HostingService
from coopnode.modules.hosting.tenants import HostedTenant, TenantRegistry
from coopnode.modules.setup_wizard import wizard
from coopnode.modules.setup_wizard.builder import NodeBuilder
from coopnode.node.governance.members import founding
from coopnode.node.governance.members.rpc_schemas import JoinCoop, RecoverySheet
from coopnode.node.runtime.setup.draft import SetupDraft
from coopnode.node.server.services.container import WebServices
from coopnode.node.state import keystore
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.governance.admin import joining
from coopnode.shop.site import csrf, rendering
from coopnode.shop.site.admin.auth import Form, read_form
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.redirects import see_other
from coopnode.shop.users import passwords, users
from coopnode.shop.users.tables.users import UserTable

PATH = "/join/{token:[0-9a-f]{32}}"


class TenantSetup(wizard.SetupWizard):
    """The wizard's account and shop steps as one form, then the recovery sheet. A visitor cannot restore anything.

    Joining comes last: a member whose node never starts would block the votes of a small co-op.
    """

    async def save_details(self, request: web.Request, form: Form, errors: FormErrors) -> None:
        """Save the login and the shop's details."""
        await self._save_shop(request, form, errors)
        await self._save_account(request, form, errors)  # saves nothing after an error

    def finish(self, join: JoinCoop) -> None:
        """Join the co-op and install the node. Blocks. Raises NodeError, after which the details can be changed."""
        owner = self._draft.owner
        assert owner is not None
        try:
            if self._draft.sheet is None:
                self._builder.start_coop(join)
        except NodeError:
            self._draft.owner = None
            self._builder.save_draft()
            raise
        self._builder.install(
            lambda tx, _: (
                tx.table(UserTable).list_all() or users.create_first_owner(tx, owner.username, owner.password_hash)
            )
        )


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the applicant's routes."""
    node = services.node
    context = services.node.context

    async def apply(request: web.Request) -> web.StreamResponse:
        """Ask to be hosted. The invitation page chooses the token, so that sending its form twice asks once."""
        csrf.check_origin(request, context.config.public_url)
        form = await read_form(request)
        errors = FormErrors()
        token = request.match_info["token"]
        with errors.catch():
            name = joining.parse_name(form, "name")
            email = normalize_email(form.get("email", ""))
            if not email:
                raise InvalidInputError("Enter an email address such as shop@example.org.").for_field("email")
            application = applications.HostingApplication(name, email, form.get("invitation", ""), context.env.now_ms())
            await node.write(applications.add, context, _get_id(request), application, node.url)
        if not errors:
            return see_other(f"/join/{token}")
        values = {"form": form, "errors": errors, "token": token, "is_hosted": False}
        return await rendering.render_page(node, request, "shop/invitation.html", values, status=400)

    async def set_up(request: web.Request) -> web.StreamResponse:
        """Show the state of an application to be hosted, or take the next step in setting up the shop."""
        if request.method == "POST":
            csrf.check_origin(request, context.config.public_url)
        form = await read_form(request) if request.method == "POST" else {}
        await node.read(applications.require, _get_id(request))  # strangers start no service and take no lock
        async with node.services.get(HostingService).supervisor.lock:
            return await advance(request, form, FormErrors())

    async def submit(request: web.Request, form: Form, errors: FormErrors, builder: NodeBuilder, code: str) -> None:
        setup = TenantSetup(builder, context.config, lambda: None)
        if _build_sheet(context, builder.draft) is None:
            member_id = builder.ensure_keys().member_keys.identity.member_id
            with errors.catch():
                await node.read(lambda tx: context.get_trading_names(tx).check_name(form.get("name", ""), member_id))
            await setup.save_details(request, form, errors)
        elif form.get("is_saved"):
            urls = tuple(dict.fromkeys([*node.reachability.advertised_urls, node.local_url]))
            join = JoinCoop(await node.read(applications.build_invitation, context, code, urls))
            await asyncio.to_thread(setup.finish, join)

    async def advance(request: web.Request, form: Form, errors: FormErrors) -> web.StreamResponse:
        application = await node.read(applications.require, _get_id(request))
        sheet = None
        shop_url = ""
        name = application.tenant_name
        registry = TenantRegistry(context.data_dir)
        data_dir = registry.get_data_dir(name)
        defaults = {"name": application.name, "email": application.email, "username": application.email}
        if application.status == "approved" and not data_dir.exists():
            draft = applications.reserve_name(registry, _get_id(request), name)
            if form:
                with errors.catch(), data_dir.lock():
                    draft = (builder := NodeBuilder(data_dir, context.env)).draft
                    await submit(request, form, errors, builder, application.invitation)
            elif "download" in request.query and (sheet := _build_sheet(context, draft)):
                return wizard.send_sheet(sheet, context.env.now_ms())
            sheet = _build_sheet(context, draft)
            defaults |= asdict(draft.shop) if draft.shop else {}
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
        values = {
            "state": application.status,
            "code": _get_id(request)[: applications.CODE_CHARS],
            "expires_at_ms": application.expires_at_ms,
            "sheet": sheet,
            "shop_url": shop_url,
            "path": request.path,
            "form": {**defaults, **form, "password": ""},
            "errors": errors,
            "min_password_length": passwords.MIN_PASSWORD_CHARS,
        }
        with use_zone(context.config.zone):
            return rendering.render_standalone_page(request, "shop/hosting.html", values, status=400 if errors else 200)

    yield web.post(f"{PATH}/apply", apply)
    yield web.get(PATH, set_up)
    yield web.post(PATH, set_up)


def _build_sheet(context: NodeContext, draft: SetupDraft) -> RecoverySheet | None:
    if not (draft.owner and draft.shop and draft.keys):
        return None
    coop = context.require_coop()
    member = draft.keys.member_keys.identity.member_id.hex()
    return RecoverySheet(
        name=draft.shop.name,
        member=member,
        recovery_key=draft.keys.recovery_key,
        coop=coop.state.name,
        coop_id=coop.coop_id.hex(),
        addresses=context.database.read(_list_urls, context),
    )


def _list_urls(tx: Transaction, context: NodeContext) -> list[str]:
    """Return the addresses of the host and of other members, where a tenant can ask for its backup."""
    return [*founding.list_own_urls(tx, context), *founding.list_other_urls(tx, context)]


def _get_id(request: web.Request) -> str:
    return hashlib.sha256(request.match_info["token"].encode()).hexdigest()
