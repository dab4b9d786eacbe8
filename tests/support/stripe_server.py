"""A stateful stand-in for the six Stripe endpoints that the node calls, reached through Stripe's real library.

Set STRIPE_OPENAPI to the path of Stripe's OpenAPI document (spec3.json or spec3.yaml from github.com/stripe/openapi)
to validate every request that a test causes, and every field that this server returns, against it.
"""

from __future__ import annotations

import hashlib
import hmac
import json
import os
import re
import time
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any

import jsonschema_rs
import pytest
from aiohttp import web

API_KEY = "rk_live_example"
TEST_API_KEY = "rk_test_example"
WEBHOOK_SECRET = "whsec_example"
Json = dict[str, Any]
_INTEGER_PARAMETERS = ("amount", "limit", "quantity", "unit_amount")


class StripeServer:
    """One Stripe account. A key sees only the objects of its own mode (https://docs.stripe.com/keys#test-live-modes)."""

    def __init__(self, now_ms: Callable[[], int]) -> None:
        self._now_ms = now_ms
        self.sessions: dict[str, Json] = {}
        self.refunds: list[Json] = []
        self.disputes: list[Json] = []
        self.calls: list[tuple[str, str, Json]] = []
        """(method, path template, parameters)"""
        self.is_down = False
        self.loses_responses = False
        """Whether POST requests take effect but are answered with an error."""
        self.refund_status = "succeeded"
        """The status of new refunds, or "" to refuse them."""

    @property
    def last_session(self) -> Json:
        return list(self.sessions.values())[-1]

    def pay(self, session: Json, intent_status: str = "succeeded") -> None:
        """Complete a Checkout page as the buyer."""
        assert session["status"] != "expired"
        intent = {"id": session["id"].replace("cs_", "pi_"), "object": "payment_intent", "status": intent_status}
        is_paid = intent_status == "succeeded"
        session.update(
            status="complete", payment_status="paid" if is_paid else "unpaid", payment_intent=intent, url=None
        )

    def add_refund(self, payment_intent: str, amount: int, metadata: Json | None = None) -> Json:
        """Refund a payment, as the API and the dashboard do."""
        session = self.sessions[payment_intent.replace("pi_", "cs_")]
        refund = {"id": f"re_{len(self.refunds)}", "object": "refund", "amount": amount, "status": self.refund_status}
        self.refunds.append(
            refund | {"currency": session["currency"], "payment_intent": payment_intent, "metadata": metadata or {}}
        )
        return self.refunds[-1]

    def add_dispute(self, session: Json, status: str = "needs_response") -> Json:
        """Dispute a whole payment as the buyer's bank."""
        dispute = {"id": f"dp_{len(self.disputes)}", "object": "dispute", "status": status}
        payment = {"amount": session["amount_total"], "payment_intent": session["payment_intent"]["id"]}
        self.disputes.append(dispute | payment | {"currency": session["currency"]})
        return self.disputes[-1]

    async def handle(self, request: web.Request) -> web.Response:
        parameters = _parse_parameters({**request.query, **await request.post()})
        template = re.sub(r"cs_\w+", "{session}", request.path)
        self.calls.append((request.method.lower(), template, parameters))
        if self.is_down:
            return _error(503, "Service unavailable")
        if request.headers["Authorization"] not in (f"Bearer {API_KEY}", f"Bearer {TEST_API_KEY}"):
            return _error(401, f"Invalid API Key provided: {request.headers['Authorization']}")
        mode = "live" if request.headers["Authorization"] == f"Bearer {API_KEY}" else "test"
        if "{session}" in template and f"/cs_{mode}_" not in request.path:
            return _error(404, "No such checkout.session; a similar object exists in the other mode.")
        response = self._respond(request.method, request.path.split("/")[2:], parameters, mode)
        return _error(500, "Lost") if self.loses_responses and request.method == "POST" else response

    def _respond(self, method: str, path: list[str], parameters: Json, mode: str) -> web.Response:
        for session in self.sessions.values():
            if session["status"] == "open" and session["expires_at"] * 1_000 <= self._now_ms():
                session.update(status="expired", url=None)
        match method, path:
            case "POST", ["checkout", "sessions"]:
                return web.json_response(self._create_session(parameters, mode))
            case "GET", ["checkout", "sessions", session_id]:
                return web.json_response(self.sessions[session_id])
            case "POST", ["checkout", "sessions", session_id, "expire"] if (
                self.sessions[session_id]["status"] == "open"
            ):
                self.sessions[session_id].update(status="expired", url=None)
                return web.json_response(self.sessions[session_id])
            case "GET", ["refunds" | "disputes" as name]:
                data = [item for item in getattr(self, name) if item["payment_intent"] == parameters["payment_intent"]]
                return web.json_response({"object": "list", "data": data, "has_more": False, "url": f"/v1/{name}"})
            case "POST", ["refunds"] if self.refund_status:  # as if the idempotency key had already expired
                return web.json_response(self.add_refund(**parameters))
        return _error(400, "This request is not allowed in the current state.")

    def _create_session(self, parameters: Json, mode: str) -> Json:
        session_id = f"cs_{mode}_{len(self.sessions)}"
        price = parameters["line_items"][0]["price_data"]
        self.sessions[session_id] = {
            "id": session_id,
            "object": "checkout.session",
            "amount_total": price["unit_amount"],
            "currency": price["currency"],
            "expires_at": self._now_ms() // 1_000 + 86_400,
            "livemode": mode == "live",
            "payment_intent": None,
            "payment_status": "unpaid",
            "status": "open",
            "url": f"https://checkout.stripe.com/c/pay/{session_id}",
            **{name: parameters[name] for name in ("metadata", "success_url", "cancel_url")},
        }
        return self.sessions[session_id]


@asynccontextmanager
async def running_stripe(monkeypatch: pytest.MonkeyPatch, now_ms: Callable[[], int]) -> AsyncIterator[StripeServer]:
    """Serve a Stripe account on 127.0.0.1 and point all nodes of this process at it."""
    server = StripeServer(now_ms)
    app = web.Application()
    app.router.add_route("*", "/{path:.*}", server.handle)
    runner = web.AppRunner(app)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    monkeypatch.setenv("COOPNODE_STRIPE_API_URL", f"http://127.0.0.1:{runner.addresses[0][1]}")
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    try:
        yield server
    finally:
        await runner.cleanup()
    if path := os.environ.get("STRIPE_OPENAPI"):
        validate_against_openapi(server, _load_document(path))


def sign_webhook(session: Json, *, secret: str = WEBHOOK_SECRET, age_s: int = 0) -> Json:
    """Return the request options of a webhook, signed as described at docs.stripe.com/webhooks#verify-manually."""
    body = json.dumps({"object": "event", "type": "checkout.session.completed", "data": {"object": session}})
    timestamp = int(time.time()) - age_s
    signature = hmac.new(secret.encode(), f"{timestamp}.{body}".encode(), hashlib.sha256).hexdigest()
    return {
        "data": body,
        "headers": {"Stripe-Signature": f"t={timestamp},v1={signature}", "Content-Type": "application/json"},
    }


def validate_against_openapi(server: StripeServer, document: Json) -> None:
    """Check all requests against Stripe's schemas, allowing no unknown parameter, and the returned fields too."""
    for method, template, parameters in server.calls:
        operation = document["paths"][template][method]
        if method == "post":
            schema = operation["requestBody"]["content"]["application/x-www-form-urlencoded"]["schema"]
        else:
            query = [parameter for parameter in operation["parameters"] if parameter["in"] == "query"]
            schema = {"properties": {parameter["name"]: parameter["schema"] for parameter in query}}
        jsonschema_rs.Draft4Validator(_forbid_unknown(schema)).validate(parameters)
    intents = [session["payment_intent"] for session in server.sessions.values() if session["payment_intent"]]
    for resource in (*server.sessions.values(), *server.refunds, *server.disputes, *intents):
        properties = document["components"]["schemas"][resource["object"]]["properties"]
        for name, value in resource.items():
            if value is None:
                assert properties[name].get("nullable"), name
            elif "anyOf" not in properties[name]:
                jsonschema_rs.Draft4Validator(properties[name]).validate(value)


@cache
def _load_document(path: str) -> Any:
    text = Path(path).read_text("utf-8")
    return json.loads(text) if path.endswith(".json") else import_module("yaml").safe_load(text)


def _forbid_unknown(schema: Any) -> Any:
    if isinstance(schema, list):
        return [_forbid_unknown(item) for item in schema]
    if not isinstance(schema, dict):
        return schema
    strict = {name: _forbid_unknown(value) for name, value in schema.items()}
    return {"additionalProperties": False, **strict} if "properties" in schema else strict


def _parse_parameters(form: Mapping[str, Any]) -> Json:
    """Decode Stripe's form encoding, in which `a[0][b]=1` stands for {"a": [{"b": 1}]}."""
    root: Json = {}
    for name, text in form.items():
        *parents, leaf = re.findall(r"[^\[\]]+", name)
        node = root
        for parent in parents:
            node = node.setdefault(parent, {})
        node[leaf] = int(text) if leaf in _INTEGER_PARAMETERS else text
    return {name: _to_lists(value) for name, value in root.items()}


def _to_lists(value: Any) -> Any:
    if not isinstance(value, dict):
        return value
    items = {name: _to_lists(item) for name, item in value.items()}
    return list(items.values()) if "0" in items else items


def _error(status: int, message: str) -> web.Response:
    kind = "api_error" if status >= 500 else "invalid_request_error"
    return web.json_response({"error": {"type": kind, "message": message}}, status=status)
