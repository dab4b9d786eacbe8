"""Binds API operations to handlers and parses requests into typed structs.

Parsing is strict: integers must be plain digits, and range errors state the bounds. The first of repeated parameters is
used. Unknown parameters and fields are refused, except between nodes, which may run different versions.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import wraps
from typing import Any, TypeVar

import msgspec
from aiohttp import web
from aiohttp.typedefs import Handler

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.common.schemas import ApiRequest, Json, get_query_schemas, to_json
from coopnode.node.server.api.endpoints import JSON, ApiEndpoint
from coopnode.node.server.api.unknown_names import require_known_fields, require_known_names
from coopnode.node.server.request_bodies import MAX_BODY_BYTES, read_body

RequestT = TypeVar("RequestT", bound=ApiRequest)
GET_PREFLIGHT_HEADERS = {
    "Access-Control-Allow-Methods": "GET, HEAD",
    "Access-Control-Allow-Headers": "If-None-Match",
    "Access-Control-Max-Age": "86400",
}
POST_PREFLIGHT_HEADERS = GET_PREFLIGHT_HEADERS | {
    "Access-Control-Allow-Methods": "POST",
    "Access-Control-Allow-Headers": "Content-Type",
}
"""For POST operations that change nothing, which any origin may call."""
_MAX_SHOWN_PATTERN_CHARS = 70
"""Longer patterns are not helpful in an error message."""
_NUMBER = re.compile("-?[0-9]{1,18}")
_ERROR_FIELD = re.compile(r"missing required field `(\w+)`|at `\$\.(\w+)")


def bind_operation(operation: ApiEndpoint[Any], handler: Handler) -> Iterator[web.RouteDef]:
    """Yield the routes for an API endpoint, including the CORS preflight if the endpoint is read-only."""
    if operation.path.startswith("/api/"):
        handler = _refuse_unknown_parameters(operation, handler)
    if operation.body_type:
        yield web.post(operation.path, handler)
        if not operation.is_mutating:
            yield web.options(operation.path, _post_preflight)
        return
    yield web.get(operation.path, handler)
    yield web.options(operation.path, _get_preflight)


def _refuse_unknown_parameters(endpoint: ApiEndpoint[Any], handler: Handler) -> Handler:
    @wraps(handler)
    async def handle(request: web.Request) -> web.StreamResponse:
        require_known_names(request.query, get_query_schemas(endpoint.query_type))
        return await handler(request)

    return handle


async def _post_preflight(_: web.Request) -> web.Response:
    return web.Response(status=204, headers=POST_PREFLIGHT_HEADERS)


async def _get_preflight(_: web.Request) -> web.Response:
    return web.Response(status=204, headers=GET_PREFLIGHT_HEADERS)


def parse_query(request: web.Request, request_type: type[RequestT]) -> RequestT:
    """Parse the query string. Raises InvalidInputError naming the invalid parameter."""
    fields = get_query_schemas(request_type)
    values = dict[str, object]()
    for name, text in request.query.items():
        if name not in values and (field := fields.get(name)) is not None:
            values[name] = int(text) if field.get("type") == "integer" and _NUMBER.fullmatch(text) else text
    try:
        return msgspec.convert(values, request_type)
    except msgspec.ValidationError as error:
        missing, invalid = _ERROR_FIELD.findall(str(error))[-1]
        if missing:
            raise InvalidInputError("'{name}' is required.", name=missing) from None
        raise InvalidInputError(_describe_constraint(invalid, fields[invalid])) from None


async def parse_json_body(
    request: web.Request, request_type: type[RequestT], max_bytes: int = MAX_BODY_BYTES
) -> RequestT:
    """Parse a JSON body. Raises InvalidInputError, or NodeError for another content type."""
    if request.content_type != JSON:
        raise NodeError("The request body must be {json}.", json=JSON, status=415, code="unsupported_type")
    try:
        body = await read_body(request, max_bytes)
        require_known_fields(msgspec.json.decode(body), request_type)
        return msgspec.json.decode(body, type=request_type)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise InvalidInputError("Invalid request body: {reason}.", reason=error) from None


def _describe_constraint(name: str, field: dict[str, Any]) -> Message:
    """Return an error message that states a field's valid values."""
    if not ({"enum", "pattern", "maxLength"} & field.keys() or {"minimum", "maximum"} <= field.keys()):
        return Message("'{name}' has an invalid format. Expected: {expected}", name=name, expected=field.get("type"))
    if field.get("type") == "integer":
        minimum = field["minimum"]
        maximum = field["maximum"]
        return Message(
            "'{name}' must be an integer from {minimum} to {maximum}.", name=name, minimum=minimum, maximum=maximum
        )
    if "enum" in field:
        return Message("'{name}' must be one of: {choices}.", name=name, choices=", ".join(field["enum"]))
    if "pattern" in field and len(field["pattern"]) > _MAX_SHOWN_PATTERN_CHARS:
        return Message("'{name}' has an invalid format. Expected: {expected}", name=name, expected=field["description"])
    if "pattern" in field:
        return Message("'{name}' must match {pattern}.", name=name, pattern=field["pattern"].strip("^$"))
    return Message("'{name}' must be at most {limit} characters long.", name=name, limit=field["maxLength"])


def no_store_json_response(value: Json | msgspec.Struct) -> web.Response:
    """Return a JSON response that must not be cached."""
    return web.Response(text=to_json(value), content_type=JSON, headers={"Cache-Control": "no-store"})
