"""Admin pages for API tokens and webhooks.

A new secret is shown in the response to its form, never after a redirect, so that it is not stored anywhere.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.common.schemas import Json
from coopnode.integrations.rpc_schemas import (
    AddApiToken,
    AddWebhook,
    IssuedSecret,
    ListApiTokens,
    ListWebhookDeliveries,
    ListWebhooks,
    RedeliverWebhooks,
    RemoveWebhook,
    RevokeApiToken,
    RotateWebhookSecret,
    SendTestWebhook,
    SetWebhook,
)
from coopnode.integrations.tokens import MAX_EXPIRY_DAYS
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.forms import FormErrors
from coopnode.web.middleware.redirects import see_other

TOKENS_PATH, WEBHOOKS_PATH = "/admin/tokens", "/admin/webhooks"
_PERMISSION = Permission.SECURITY_WRITE


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for tokens and webhooks."""
    yield from _create_token_routes(admin)
    yield from _create_webhook_routes(admin)


def _create_token_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    async def show_tokens(request: web.Request, **values: Any) -> web.StreamResponse:
        """List the API tokens, with a form to create one."""
        values["tokens"] = (await admin.execute(request, ListApiTokens())).tokens
        return await _render(admin, request, "admin/tokens.html", values)

    async def add_token(request: web.Request, form: Form) -> web.StreamResponse:
        """Create an API token and show it."""
        try:
            days = _parse_days(form.get("expires_days", ""))
            issued = await admin.execute(
                request, AddApiToken(form.get("name", ""), form.get("scopes", "").split(), expires_days=days)
            )
        except NodeError as error:
            return await show_tokens(request, form=form, errors=FormErrors({error.field: error.message}))
        return await show_tokens(request, issued=issued)

    async def revoke_token(request: web.Request, form: Form) -> web.StreamResponse:
        """Revoke an API token."""
        await admin.execute(request, RevokeApiToken(form.get("name", "")))
        return see_other(TOKENS_PATH, done="gone")

    yield admin.page_route(TOKENS_PATH, show_tokens, _PERMISSION)
    yield admin.form_route(TOKENS_PATH, add_token, _PERMISSION, fresh=True)
    yield admin.form_route(f"{TOKENS_PATH}/revoke", revoke_token, _PERMISSION)


def _create_webhook_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    async def show_webhooks(request: web.Request, **values: Any) -> web.StreamResponse:
        """List the webhooks and their latest deliveries, with a form to add one or to change the one in `edit`."""
        listed, only_failed = await admin.execute(request, ListWebhooks()), "failed" in request.query
        if name := request.query.get("edit"):
            edited = next((endpoint for endpoint in listed.endpoints if endpoint.name == name), None)
            if edited is None:
                raise NotFoundError("Page not found.")
            values["form"] = {"edit": "1", "name": name, "url": edited.url, "events": "\n".join(edited.events)}
        log = await admin.execute(request, ListWebhookDeliveries(only_failed=only_failed))
        values |= {"listed": listed, "deliveries": log.deliveries, "only_failed": only_failed}
        return await _render(admin, request, "admin/webhooks.html", {"form": {"events": "order.*"}} | values)

    def create_route(
        action: str, parse: Callable[[Form], RpcRequest[Any]], done: str, *, fresh: bool = True
    ) -> web.RouteDef:
        async def submit(request: web.Request, form: Form) -> web.StreamResponse:
            """Add or change a webhook, or queue deliveries to it."""
            try:
                result = await admin.execute(request, parse(form))
            except NodeError as error:
                entered = {} if action else {"form": form}  # the other actions are buttons without fields
                return await show_webhooks(request, errors=FormErrors({error.field: error.message}), **entered)
            if isinstance(result, IssuedSecret):
                return await show_webhooks(request, issued=result)
            return see_other(WEBHOOKS_PATH, done=done)

        return admin.form_route(WEBHOOKS_PATH + action, submit, _PERMISSION, fresh=fresh)

    def get_name(form: Form) -> str:
        return form.get("name", "")

    def parse_endpoint(form: Form) -> RpcRequest[Any]:
        request_type = SetWebhook if form.get("edit") else AddWebhook
        return request_type(get_name(form), form.get("url", ""), form.get("events", "").split())

    yield admin.page_route(WEBHOOKS_PATH, show_webhooks, _PERMISSION)
    yield create_route("", parse_endpoint, "webhook_saved")
    yield create_route("/rotate", lambda form: RotateWebhookSecret(get_name(form)), "")
    yield create_route("/pause", lambda form: SetWebhook(get_name(form), is_paused=True), "webhook_saved")
    yield create_route("/resume", lambda form: SetWebhook(get_name(form), is_paused=False), "webhook_saved")
    yield create_route("/remove", lambda form: RemoveWebhook(get_name(form)), "gone")
    yield create_route("/test", lambda form: SendTestWebhook(get_name(form)), "webhook_queued", fresh=False)
    yield create_route(
        "/redeliver", lambda form: RedeliverWebhooks(get_name(form), form.get("id", "")), "webhook_queued", fresh=False
    )


async def _render(admin: AdminAuth, request: web.Request, template: str, values: Json) -> web.Response:
    values = {"issued": None, "form": {}, "errors": FormErrors()} | values
    return await admin.render_page(request, template, lambda *_: values, status=400 if values["errors"] else 200)


def _parse_days(text: str) -> int | None:
    try:
        return int(text) if text.strip() else None
    except ValueError:
        raise InvalidInputError("Enter 1 to {limit} days.", limit=MAX_EXPIRY_DAYS).for_field("expires_days") from None
