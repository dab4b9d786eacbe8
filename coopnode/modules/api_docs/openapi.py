"""Generate the OpenAPI 3.1 document from the endpoint definitions and their types.

Shared headers and error responses are defined once under `components` and referenced by each operation.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache
from typing import Annotated, Any

import msgspec
from aiohttp import web

from coopnode import __version__
from coopnode.common.schemas import ApiResponse, Count, Json, describe_field, get_query_schemas
from coopnode.modules.admin_api.endpoints import ADMIN_ENDPOINTS, AdminEndpoint
from coopnode.modules.api_docs.examples import add_examples
from coopnode.node.server.api.endpoints import (
    INDEX,
    JSON,
    JSON_LD,
    OPENAPI_DOCUMENT,
    PATH_PARAMS,
    ApiEndpoint,
    ApiIndex,
    list_endpoints,
    list_response_types,
)
from coopnode.node.server.api.routing import bind_operation
from coopnode.node.server.services.container import WebServices
from coopnode.shop.cart.endpoints import CHECKOUT, ORDER_EVENT, RANDOM_UUID_PATTERN
from coopnode.shop.site.redirects import see_other
from coopnode.shop.webhooks.idempotency import IDEMPOTENCY_KEY_PATTERN
from coopnode.shop.webhooks.schemas import OrderWebhookPayload

OPENAPI_VERSION = "3.1.0"
PROBLEM_MEDIA_TYPE = "application/problem+json"
SECURITY_SCHEME = "adminToken"
INDEX_ALIASES = ("/api", "/api/", "/api/v1/")
_SCHEMA_REF = "#/components/schemas/{name}"
PROBLEM_DESCRIPTIONS = {
    400: "The request is invalid; `detail` gives the reason.",
    401: "The token is missing, unknown, expired or revoked.",
    403: "The token lacks a required scope.",
    404: "The resource was not found.",
    406: "No available media type matches the Accept header.",
    409: "The request conflicts with the node's state, for example because it has not joined a co-op yet.",
    413: "The request body is too large.",
    414: "The URL is too long.",
    415: "The request's media type is not supported.",
    422: "The Idempotency-Key was used for a different request.",
    429: "Rate limit exceeded; see the Retry-After header, if any.",
    500: "Internal server error.",
    503: "The resource is temporarily unavailable.",
}
_IDEMPOTENCY_KEY = {
    "name": "Idempotency-Key",
    "in": "header",
    "required": False,
    "schema": {
        "type": "string",
        "pattern": IDEMPOTENCY_KEY_PATTERN,
        "description": "Header. A repetition with the same key within 7 days changes nothing.",
    },
}
_CHECKOUT_KEY = _IDEMPOTENCY_KEY | {
    "schema": {
        "type": "string",
        "pattern": RANDOM_UUID_PATTERN,
        "description": "Header. A secret, random UUID (version 4). Repeating the request with it orders nothing more.",
    }
}


class ProblemDetails(ApiResponse, frozen=True, kw_only=True):
    """An error response (RFC 9457)."""

    type: Annotated[str, describe_field("The kind of error, to match on: `urn:coopnode:problem:not_found`.")]
    title: Annotated[str, describe_field("The name of the HTTP status.")]
    status: Annotated[int, describe_field("The HTTP status.")]
    detail: Annotated[str, describe_field("What is wrong, for people. The wording may change.")]


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the routes of the document and the index."""
    index = msgspec.json.encode(_build_index())

    async def get_openapi_document(_: web.Request) -> web.Response:
        """Return the OpenAPI document."""
        return web.Response(body=encode_openapi(__version__), content_type=JSON)

    async def get_index(_: web.Request) -> web.Response:
        """Return the links to the API's resources."""
        return web.Response(body=index, content_type=JSON)

    async def redirect_to_index(_: web.Request) -> web.Response:
        """Lead from a guessed address to the index."""
        return see_other(INDEX.path)

    yield from (web.get(path, redirect_to_index) for path in INDEX_ALIASES)
    yield from bind_operation(OPENAPI_DOCUMENT, get_openapi_document)
    yield from bind_operation(INDEX, get_index)


def _build_index() -> ApiIndex:
    links: dict[str, dict[str, str]] = {"GET": {}, "POST": {}}
    for endpoint in list_endpoints():
        names = ",".join(name for name in get_query_schemas(endpoint.query_type) if name not in endpoint.path_params)
        links[endpoint.method][endpoint.name] = endpoint.openapi_path + (f"{{?{names}}}" if names else "")
    return ApiIndex(
        openapi_url=OPENAPI_DOCUMENT.path, reference_url="/api-reference", resources=links["GET"], actions=links["POST"]
    )


@cache
def encode_openapi(version: str) -> bytes:
    """Return the OpenAPI document for a software version as JSON."""
    return msgspec.json.encode(build_openapi(version))


def build_openapi(version: str) -> Json:
    """Build the OpenAPI document."""
    endpoints = (*list_endpoints(), *ADMIN_ENDPOINTS)
    body_types = [endpoint.body_type for endpoint in endpoints if endpoint.body_type is not None]
    types: list[type[msgspec.Struct]] = [
        *list_response_types(endpoints),
        *body_types,
        OrderWebhookPayload,
        ProblemDetails,
    ]
    references, schemas = msgspec.json.schema_components(types, ref_template=_SCHEMA_REF)
    _, inputs = msgspec.json.schema_components(body_types)
    _, outputs = msgspec.json.schema_components(list_response_types(endpoints))
    for name in inputs.keys() - outputs.keys():  # A response may gain fields.
        if "properties" in schemas[name]:
            schemas[name]["additionalProperties"] = False
    _simplify_tuples(schemas)
    schema_refs = dict(zip(types, references, strict=True))
    paths: Json = {}
    for endpoint in endpoints:
        operation = _build_operation(endpoint, schema_refs)
        add_examples(operation)
        paths.setdefault(endpoint.openapi_path, {})[endpoint.method.lower()] = operation
    return {
        "openapi": OPENAPI_VERSION,
        "info": {
            "title": "coopnode API",
            "version": version,
            "description": "A co-op's catalog, orders and decisions. Only the admin API for sellers needs a token.",
            "license": {"name": "Apache-2.0", "identifier": "Apache-2.0"},
        },
        "servers": [{"url": "/"}],
        "paths": paths,
        "webhooks": {"order": {"post": _build_order_webhook(schema_refs[OrderWebhookPayload])}},
        "components": {
            "schemas": schemas,
            "securitySchemes": {
                SECURITY_SCHEME: {
                    "type": "http",
                    "scheme": "bearer",
                    "description": "A token from `coopnode token add`. Each operation lists the scopes that it needs.",
                }
            },
            "parameters": {"IfNoneMatch": _build_header_param("If-None-Match", "ETag of a cached response.")},
            "headers": {
                "ETag": _build_response_header("Response version; send it back in If-None-Match."),
                "Link": _build_response_header("URLs of the next and previous page (RFC 8288)."),
                "RetryAfter": _build_response_header("Seconds to wait before retrying.", Count),
            },
            "responses": {
                f"Problem{status}": _build_problem_response(status, schema_refs[ProblemDetails])
                for status in PROBLEM_DESCRIPTIONS
            },
        },
    }


def _simplify_tuples(schema: object) -> None:
    """Remove `items: false`, which `maxItems` implies and which client generators reject."""
    if isinstance(schema, dict):
        if schema.get("items") is False:
            del schema["items"]
        schema = list(schema.values())
    if isinstance(schema, list):
        for child in schema:
            _simplify_tuples(child)


def _build_operation(endpoint: ApiEndpoint[Any], schema_refs: dict[type[msgspec.Struct], Json]) -> Json:
    spec: Json = {
        "operationId": endpoint.name,
        "summary": endpoint.summary,
        "tags": [endpoint.openapi_path.split("/")[1]],
    }
    if endpoint.description:
        spec["description"] = endpoint.description
    path_params = [
        {"name": name, "in": "path", "required": True, "schema": msgspec.json.schema(PATH_PARAMS.get(name, str))}
        for name in endpoint.path_params
    ]
    spec["parameters"] = [*path_params, *_build_query_params(endpoint)]
    problems = [400, 406, 414, 429, 500, 503]
    problems += [404] * endpoint.can_return_404 + [409] * endpoint.requires_coop + [413, 415] * bool(endpoint.body_type)
    media_types = (endpoint.media_type, *endpoint.other_media_types)
    if isinstance(endpoint, AdminEndpoint):
        spec |= {"tags": ["admin"], "security": [{SECURITY_SCHEME: [scope.value for scope in endpoint.scopes]}]}
        spec["parameters"] += [_IDEMPOTENCY_KEY] * endpoint.is_mutating
        problems += [401, 403] + [422] * endpoint.is_mutating
    elif endpoint is CHECKOUT or endpoint is ORDER_EVENT:
        spec["parameters"].append(_CHECKOUT_KEY if endpoint is CHECKOUT else _IDEMPOTENCY_KEY)
        problems.append(422)
    error_responses = {str(status): {"$ref": f"#/components/responses/Problem{status}"} for status in sorted(problems)}
    content = {} if endpoint.response_type is None else {"schema": schema_refs[endpoint.response_type]}
    if endpoint.body_type:
        spec["requestBody"] = {"required": True, "content": {JSON: {"schema": schema_refs[endpoint.body_type]}}}
    if endpoint.body_type or endpoint.is_private or isinstance(endpoint, AdminEndpoint):  # never cached
        success: Json = {"200": {"description": "Success.", "content": dict.fromkeys(media_types, content)}}
        spec["responses"] = success | error_responses
        return spec
    spec["parameters"].append({"$ref": "#/components/parameters/IfNoneMatch"})
    headers = {"ETag": {"$ref": "#/components/headers/ETag"}}
    if endpoint.response_type is not None and "offset" in endpoint.response_type.__struct_fields__:
        headers["Link"] = {"$ref": "#/components/headers/Link"}
    ok_response: Json = {"description": "Success.", "headers": headers, "content": {endpoint.media_type: content}}
    if endpoint.has_json_ld:
        ok_response["content"][JSON_LD] = {}
    spec["responses"] = {"200": ok_response, "304": {"description": "Not modified."}} | error_responses
    return spec


def _build_order_webhook(schema: Json) -> Json:
    headers = {
        "webhook-id": "Identifies the event; the same in every attempt.",
        "webhook-timestamp": "Time of this attempt, in seconds since 1970-01-01 UTC.",
        "webhook-signature": "One or two signatures, as defined by Standard Webhooks.",
    }
    return {
        "summary": "An order has changed.",
        "description": "Check `type` first: `test` and `notification` events have the same headers, but no order.",
        "parameters": [_build_header_param(name, text) | {"required": True} for name, text in headers.items()],
        "requestBody": {"required": True, "content": {JSON: {"schema": schema}}},
        "responses": {"2XX": {"description": "Received. Any other response is retried."}},
    }


def _build_query_params(endpoint: ApiEndpoint[Any]) -> list[Json]:
    """Describe an endpoint's query parameters."""
    required = {field.name for field in msgspec.structs.fields(endpoint.query_type) if field.required}
    return [
        {"name": name, "in": "query", "required": name in required, "schema": field}
        for name, field in get_query_schemas(endpoint.query_type).items()
    ]


def _build_problem_response(status: int, schema: Json) -> Json:
    spec: Json = {"description": PROBLEM_DESCRIPTIONS[status], "content": {PROBLEM_MEDIA_TYPE: {"schema": schema}}}
    if status == 429:
        spec["headers"] = {"Retry-After": {"$ref": "#/components/headers/RetryAfter"}}
    return spec


def _build_header_param(name: str, description: str) -> Json:
    return {"name": name, "in": "header", "required": False, "schema": {"type": "string"}, "description": description}


def _build_response_header(description: str, kind: Any = str) -> Json:
    return {"description": description, "schema": msgspec.json.schema(kind)}
