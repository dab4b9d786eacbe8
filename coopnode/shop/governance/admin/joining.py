"""Creating or joining a co-op from a running node, and the wait for admission. The wizard shares these forms."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from typing import Any

from aiohttp import web

from coopnode.common.errors import InvalidInputError
from coopnode.common.image_processing import MAX_IMAGE_BYTES
from coopnode.common.qr import read_qr_code
from coopnode.common.rpc import RpcRequest
from coopnode.node.governance.members.rpc_schemas import CreateCoop, JoinCoop
from coopnode.node.p2p import join, reconnect
from coopnode.node.server.request_bodies import read_posted_form
from coopnode.node.state.charter_presets import CHARTER_PRESETS
from coopnode.node.state.context import NodeContext
from coopnode.protocol.governance import parameters
from coopnode.protocol.governance.invitation import parse_invitation
from coopnode.protocol.limits import MAX_NAME_BYTES
from coopnode.shop.site import rendering
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.web_operations import ShowOverview
from coopnode.shop.users import admin_sessions

PATH = "/admin/coop"


def is_waiting(context: NodeContext) -> bool:
    """Return whether the node has no co-op yet, or has not been admitted to it."""
    coop = context.coop
    return coop is None or bool(coop.preview_slot) or context.member_id not in coop.state.members


def parse_name(form: Form, field: str) -> str:
    """Return the name of a shop or co-op. Raises InvalidInputError."""
    name = " ".join(form.get(field, "").split())
    if not name or not name.isprintable() or len(name.encode()) > MAX_NAME_BYTES:
        raise InvalidInputError("Enter a name of at most {limit} characters.", limit=MAX_NAME_BYTES).for_field(field)
    return name


async def read_invitation(request: web.Request, form: Form) -> str:
    """Return the pasted invitation, or the one in an uploaded image of its QR code. Raises InvalidInputError."""
    upload = (await read_posted_form(request)).get_file("qr")
    if isinstance(upload, web.FileField):
        try:
            with upload.file:
                return await asyncio.to_thread(lambda: read_qr_code(upload.file.read()))
        except InvalidInputError as error:
            raise InvalidInputError(error.message).for_field("qr") from error
    if not form.get("invitation", "").strip():
        raise InvalidInputError("Paste the invitation link, or choose an image of its QR code.").for_field("invitation")
    return form["invitation"]


async def parse_coop_form(request: web.Request, form: Form) -> CreateCoop | JoinCoop:
    """Return what `setup/coop_forms.html` asks for. Raises InvalidInputError."""
    if form.get("action") == "join":
        return JoinCoop(await read_invitation(request, form))
    if form.get("charter") not in CHARTER_PRESETS:
        raise InvalidInputError("Choose one of the options.").for_field("charter")
    return CreateCoop(parse_name(form, "coop_name"), form["charter"])


def get_main_field(command: CreateCoop | JoinCoop) -> str:
    """Return the field beside which a failure of the command is shown."""
    return "invitation" if isinstance(command, JoinCoop) else "coop_name"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for a node that is not a member yet."""
    node = admin.node
    lock = asyncio.Lock()

    async def show_joining(request: web.Request) -> web.StreamResponse:
        """Offer to create or join a co-op, or show the wait for admission."""
        return await render(request, {}, FormErrors()) if is_waiting(node.context) else see_other("/admin")

    async def render(request: web.Request, form: Form, errors: FormErrors) -> web.StreamResponse:
        context = node.context
        coop = node.context.coop
        page = {
            "form": form,
            "errors": errors,
            "form_token": admin_sessions.get_csrf_token(admin.get_session_token(request)),
        }
        status = 400 if errors else 200
        if coop is None:
            return rendering.render_standalone_page(request, "setup/coop.html", page | {"step": ""}, status=status)
        text, _ = await node.read(join.load_application)
        is_applicant = text is not None and context.member_id not in coop.state.members
        waiting = {
            "coop_name": coop.state.name,
            "is_applicant": is_applicant,
            "awaits_key_vote": context.publisher.is_awaiting_key_vote(coop),
            "is_by_vote": parameters.get_choice_parameter(coop.state.policy, "admission") == "vote",
            "problem": join.find_invitation_problem(context, parse_invitation(text), coop.state)
            if text and is_applicant
            else None,
            "is_changing": bool(errors) or "change" in request.query,
        }
        return rendering.render_standalone_page(request, "setup/admission.html", page | waiting, status=status)

    async def start_coop(request: web.Request, form: Form) -> web.StreamResponse:
        """Create a co-op, or apply to one."""
        errors = FormErrors()
        async with lock:
            if not is_waiting(node.context):  # sent twice
                return see_other("/admin")
            with errors.catch():
                command = await parse_coop_form(request, form)
                with errors.catch(get_main_field(command)):
                    if isinstance(command, JoinCoop) and not reconnect.is_address_for_known_coop(
                        node.context, command.invitation
                    ):
                        await join.check_invitation(node.context, command.invitation)
                    operation: RpcRequest[Any] = command
                    await admin.execute(request, operation)
        return await render(request, form, errors) if errors else see_other(PATH)

    yield admin.page_route(PATH, show_joining, ShowOverview)
    yield admin.form_route(PATH, start_coop, JoinCoop, max_bytes=MAX_IMAGE_BYTES)
