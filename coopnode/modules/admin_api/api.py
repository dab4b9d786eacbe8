"""Serves the admin API: authentication, rate limit, idempotency and the audit log.

Cookies are ignored. A token is checked twice: on arrival, so that a stranger cannot make the node read a body or take
the write lock, and in the transaction that does the work, so that no request takes effect after a revocation.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import cache
from io import BytesIO
from typing import Any

import msgspec
from aiohttp import hdrs, web
from aiohttp.typedefs import Handler

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.common.image_processing import MAX_IMAGE_BYTES
from coopnode.common.permissions import Permission
from coopnode.common.rpc import parse_request
from coopnode.common.schemas import ApiRequest, get_query_schemas
from coopnode.modules.admin_api import handlers, tokens
from coopnode.modules.admin_api.endpoints import ADMIN_ENDPOINTS, AdminEndpoint
from coopnode.modules.admin_api.handlers import HANDLERS, ApiCall
from coopnode.modules.admin_api.rpc_schemas import get_scope
from coopnode.modules.admin_api.schemas import ImageInput
from coopnode.node.runtime import audit
from coopnode.node.runtime.actors import Actor
from coopnode.node.runtime.audit_schemas import AuditChannel
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api.endpoints import JSON
from coopnode.node.server.api.routing import parse_json_body, parse_query
from coopnode.node.server.api.unknown_names import require_known_names
from coopnode.node.server.headers import download_response
from coopnode.node.server.middleware import responses
from coopnode.node.server.middleware.rate_limit import ClientRateLimiter, get_client_address
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import StorageError, Transaction
from coopnode.shop.invoices.rpc_schemas import OrderDocumentFile
from coopnode.shop.products.admin.images import ImageUploader
from coopnode.shop.webhooks import idempotency
from coopnode.shop.webhooks.schemas import AdminOrder
from coopnode.shop.webhooks.tables.api_tokens import ApiTokenTable

LAST_USED_INTERVAL_MS = 60_000

MAX_FILE_BODY_BYTES = 8 * 1024 * 1024
"""For a request with a file as its `content`. Other writes wait while the file is imported."""


class _ParsedRequest(msgspec.Struct, frozen=True):
    endpoint: AdminEndpoint[Any]
    secret: str
    address: str
    path: Mapping[str, str]
    params: ApiRequest
    """The query string or the body."""
    fingerprint: idempotency.RequestFingerprint | None


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the routes of the admin API."""
    node = services.node
    get_limiter = cache(ClientRateLimiter)  # the setting can change while the node runs
    for endpoint in ADMIN_ENDPOINTS:
        yield web.route(endpoint.method, endpoint.path, _create_handler(node, endpoint, get_limiter))


def _create_handler(
    node: NodeRuntime, endpoint: AdminEndpoint[Any], get_limiter: Callable[[int], ClientRateLimiter]
) -> Handler:
    uploader = ImageUploader(node)

    async def handle(request: web.Request) -> web.Response:
        context = node.context
        now_ms = node.context.env.now_ms()
        scheme, _, secret = request.headers.get(hdrs.AUTHORIZATION, "").partition(" ")
        secret = secret.strip() if scheme.lower() == "bearer" else ""
        token = await node.read(tokens.authorize, secret, endpoint.scopes, now_ms)
        headers = {"Cache-Control": "no-store"}
        if per_minute := context.config.api_requests_per_minute:
            quota = get_limiter(per_minute).acquire(token.token_hash.hex(), context.env.monotonic_ms())
            headers |= quota.to_headers()
            if quota.wait_ms:
                message = Message("Too many requests. Wait a moment and try again.")
                rejection = await responses.error_response(request, 429, "too_many_requests", message)
                rejection.headers.update(headers)
                return rejection
        if now_ms - (token.last_used_ms or 0) >= LAST_USED_INTERVAL_MS:
            with suppress(StorageError):  # reading works on a full disk
                await node.write_without_sync(lambda tx: tx.table(ApiTokenTable).touch(token.token_hash, now_ms))
        context.require_coop()
        parsed = await _parse_request(request, endpoint, secret, uploader)
        if endpoint.is_mutating:
            response = await node.run_action(lambda tx: _write(tx, context, parsed))
        else:
            response = await node.read(_read, context, parsed)
        response.headers.update(headers)
        return response

    handle.__doc__ = endpoint.summary
    return handle


async def _parse_request(
    request: web.Request, endpoint: AdminEndpoint[Any], secret: str, uploader: ImageUploader
) -> _ParsedRequest:
    if endpoint.is_mutating:  # the middleware would reject the response only after the change
        responses.require_acceptable(request, JSON)
    if "%00" in request.raw_path:  # PostgreSQL cannot compare such a text
        raise InvalidInputError("Invalid request: a text contains invalid characters.")
    require_known_names(request.query, get_query_schemas(endpoint.query_type))
    path = dict(request.match_info)
    fingerprint = None
    if endpoint.body_type is None:
        params = parse_query(request, endpoint.query_type)
    elif endpoint.body_type is ImageInput:  # Decoding a photo must not hold the write lock.
        image = await parse_json_body(request, ImageInput, MAX_IMAGE_BYTES * 3 // 2)
        params = ImageInput(sku=image.sku, content=await uploader.store(BytesIO(image.content)))
    elif "content" in endpoint.body_type.__struct_fields__:
        params = await parse_json_body(request, endpoint.body_type, MAX_FILE_BODY_BYTES)
    else:
        params = await parse_json_body(request, endpoint.body_type)
    if endpoint.is_mutating and (key := request.headers.get("Idempotency-Key")) is not None:
        canonical = msgspec.json.encode([endpoint.name, path, params], order="sorted")
        fingerprint = idempotency.compute_fingerprint(secret, key, canonical)
    return _ParsedRequest(endpoint, secret, get_client_address(request), path, params, fingerprint)


def _authorize(tx: Transaction, context: NodeContext, request: _ParsedRequest) -> ApiCall:
    token = tokens.authorize(tx, request.secret, request.endpoint.scopes, context.env.now_ms())
    scopes = token.scopes.split()
    permissions = [permission for permission in Permission if get_scope(permission) in scopes]
    actor = Actor(AuditChannel.API, token.name, permissions, address=request.address)
    return ApiCall(tx, context, actor, request.path)


def _handle(call: ApiCall, request: _ParsedRequest) -> object:
    if request_type := request.endpoint.request_type:
        return call.execute(parse_request(request_type, {**msgspec.structs.asdict(request.params), **request.path}))
    return HANDLERS[request.endpoint](call, request.params)


def _read(tx: Transaction, context: NodeContext, request: _ParsedRequest) -> web.Response:
    result = _handle(_authorize(tx, context, request), request)
    if isinstance(result, OrderDocumentFile):
        return download_response(result.content, result.filename, result.media_type)
    return web.Response(body=msgspec.json.encode(result), content_type=JSON)


def _write(tx: Transaction, context: NodeContext, request: _ParsedRequest) -> web.Response:
    now_ms = context.env.now_ms()
    call = _authorize(tx, context, request)
    fingerprint = request.fingerprint
    if fingerprint and (previous := idempotency.find_previous(tx, fingerprint, now_ms)):
        body = previous.response or b""
        if request.endpoint.response_type is AdminOrder:
            body = msgspec.json.encode(handlers.get_order(msgspec.structs.replace(call, path={"order": body.decode()})))
        return web.Response(body=body, content_type=JSON, headers={"Idempotent-Replayed": "true"})
    with handlers.track_goods(call, request.params):
        result = _handle(call, request)
    body = msgspec.json.encode(result)
    if fingerprint:
        # A copy of an order would outlive the customer's erasure.
        stored = result.id.encode() if isinstance(result, AdminOrder) else body
        idempotency.save_key(tx, fingerprint, now_ms, stored)
    for event in call.actor.events:
        audit.record_event(tx, now_ms, event)
    return web.Response(body=body, content_type=JSON)
