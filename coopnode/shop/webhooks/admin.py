"""Admin pages for webhooks.

A new secret is shown in the response to its form, never after a redirect, so that it is not stored anywhere.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from aiohttp import web

from coopnode.common.errors import NotFoundError
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import REMOVED, flash
from coopnode.shop.site.redirects import see_other
from coopnode.shop.webhooks import rpc_schemas

WEBHOOKS_PATH = "/admin/webhooks"
_WEBHOOK_QUEUED = flash("webhook_queued", "Queued. Reload this page to see the result in the delivery log.")
_WEBHOOK_SAVED = flash("webhook_saved", "Webhook saved.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for webhooks."""

    async def load_webhooks(request: web.Request, form: Form) -> PageValues:
        """List the webhooks and their latest deliveries, with a form to add one or to change the one in `edit`."""
        listed = await admin.execute(request, rpc_schemas.ListWebhooks())
        only_failed = "failed" in request.query
        if name := request.query.get("edit"):
            edited = next((endpoint for endpoint in listed.endpoints if endpoint.name == name), None)
            if edited is None:
                raise NotFoundError("Page not found.")
            form = {"edit": "1", "name": name, "url": edited.url, "events": "\n".join(edited.events)}
        log = await admin.execute(request, rpc_schemas.ListWebhookDeliveries(only_failed=only_failed))
        values = {"listed": listed, "deliveries": log.deliveries, "only_failed": only_failed, "issued": None}
        return {**values, "form": form or {"events": "order.*"}}

    async def save_webhook(request: web.Request, form: Form) -> web.StreamResponse:
        """Add a webhook and show its secret or, with `edit`, change one."""
        webhook = parse_form(rpc_schemas.AddWebhook, form)
        if not form.get("edit"):
            issued = await admin.execute(request, webhook)
            return await webhooks.render(request, issued=issued)
        await admin.execute(request, rpc_schemas.SetWebhook(webhook.name, webhook.url, webhook.events))
        return see_other(WEBHOOKS_PATH, done=_WEBHOOK_SAVED)

    async def rotate_secret(request: web.Request, form: Form) -> web.StreamResponse:
        """Replace a webhook's secret and show the new one."""
        issued = await admin.execute(request, parse_form(rpc_schemas.RotateWebhookSecret, form))
        return await webhooks.render(request, issued=issued)

    webhooks = AdminPage(admin, WEBHOOKS_PATH, "admin/webhooks.html", load_webhooks, inputs=rpc_schemas.AddWebhook)
    yield webhooks.route(rpc_schemas.ListWebhooks)
    yield webhooks.form("", save_webhook, rpc_schemas.AddWebhook)
    yield webhooks.form("/rotate", rotate_secret, rpc_schemas.RotateWebhookSecret, refill=False)
    for suffix, is_paused in (("/pause", True), ("/resume", False)):
        parse = partial(parse_form, rpc_schemas.SetWebhook, is_paused=is_paused)
        yield webhooks.action(suffix, rpc_schemas.SetWebhook, _WEBHOOK_SAVED, parse, refill=False)
    yield webhooks.action("/remove", rpc_schemas.RemoveWebhook, REMOVED, refill=False)
    yield webhooks.action("/test", rpc_schemas.SendTestWebhook, _WEBHOOK_QUEUED, refill=False)
    yield webhooks.action("/redeliver", rpc_schemas.RedeliverWebhooks, _WEBHOOK_QUEUED, _parse_redelivery, refill=False)


def _parse_redelivery(form: Form) -> rpc_schemas.RedeliverWebhooks:
    return rpc_schemas.RedeliverWebhooks(form.get("name", ""), form.get("id", ""))
