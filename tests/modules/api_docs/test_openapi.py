"""The OpenAPI description matches the server's routes, request parsing and responses."""

from __future__ import annotations

import re
from typing import Any
from unittest.mock import Mock

import msgspec
import pytest
from aiohttp.test_utils import make_mocked_request

from coopnode.common.errors import InvalidInputError
from coopnode.common.schemas import get_query_schemas
from coopnode.modules.admin_api.endpoints import ADMIN_ENDPOINTS
from coopnode.modules.api_docs import openapi
from coopnode.modules.api_docs.openapi import INDEX_ALIASES
from coopnode.node.catalog.product_api_schemas import ListingSearchRequest
from coopnode.node.catalog.schemas import ListingProofRequest
from coopnode.node.p2p.join import APPLICATIONS_PATH
from coopnode.node.p2p.messaging.http_requests import MESSAGES_PATH, RELAY_FETCH_PATH
from coopnode.node.p2p.peer_client import BALLOTS_PATH, BLOCKS_PATH, CONTACTS_PATH, LISTINGS_PATH, SEARCH_PATH
from coopnode.node.server.api import routing
from coopnode.node.server.api.endpoints import EVENT_STREAM, PATH_PARAMS, list_endpoints
from coopnode.node.server.app import create_app
from coopnode.node.server.middleware.responses import MAX_URL_BYTES
from tests.support.members import InMemoryCoop
from tests.support.populated_coop import populated_coop

UNDESCRIBED_PATHS = {
    "/gossip/v1",
    APPLICATIONS_PATH,
    MESSAGES_PATH,
    RELAY_FETCH_PATH,
    BLOCKS_PATH,
    CONTACTS_PATH,
    CONTACTS_PATH + "/{member}",
    LISTINGS_PATH,
    SEARCH_PATH,
    BALLOTS_PATH + "/{poll}",
    *(
        f"/api/dfc/Enterprises/{{member}}/{name}"
        for name in ("SuppliedProducts", "SuppliedProducts/{product}", "Orders")
    ),
}
"""OpenAPI cannot describe WebSockets, or the requests that are accepted only inside one. DFC is its own standard."""


def test_api_routes_match_the_description() -> None:
    routes = {
        (route.method.lower(), re.sub(r":[^}]*", "", route.resource.canonical))
        for route in create_app(Mock()).router.routes()
        if route.resource is not None and route.method in ("GET", "POST", "PUT", "PATCH", "DELETE")
    }
    api_routes = {(method, path) for method, path in routes if path.startswith(("/api/", "/coop/", "/gossip/"))}
    api_routes = {(method, path) for method, path in api_routes if path not in INDEX_ALIASES}
    paths = openapi.build_openapi("1")["paths"]
    assert {(method, path) for path, methods in paths.items() for method in methods} == {
        (method, path) for method, path in api_routes if path not in UNDESCRIBED_PATHS
    }


async def test_responses_match_their_schemas(net: InMemoryCoop) -> None:
    async with populated_coop(net) as scene:
        for operation in list_endpoints():
            if operation.body_type or operation.media_type == EVENT_STREAM:
                continue
            response = await scene.node.get(scene.path_for(operation))
            assert (response.status, response.headers["Content-Type"].partition(";")[0]) == (
                200,
                operation.media_type,
            ), operation.name
            if operation.response_type is not None:
                assert response.json() == known_fields(response.json(), operation.response_type), operation.name


def known_fields(value: Any, kind: Any) -> Any:
    """Decode *value* as *kind* and return the parts that the type declares."""
    return intersect(value, msgspec.to_builtins(msgspec.convert(value, kind, strict=True)))


def intersect(value: Any, decoded: Any) -> Any:
    if isinstance(value, dict):
        return {name: intersect(child, decoded[name]) for name, child in value.items() if name in decoded}
    if isinstance(value, list):
        return [intersect(child, other) for child, other in zip(value, decoded, strict=True)]
    return decoded


def test_undeclared_field_is_detected() -> None:
    value = {"type": "x", "title": "x", "status": 1, "detail": "x", "more": [1]}
    assert known_fields(value, openapi.ProblemDetails) != value


async def test_document_has_no_dangling_references(net: InMemoryCoop) -> None:
    async with populated_coop(net) as scene:
        document = await scene.node.json("/api/v1/openapi.json")
    assert document["openapi"] == "3.1.0"
    for reference in re.findall(r"#/([A-Za-z0-9/]+)", msgspec.json.encode(document).decode()):
        target = document
        for step in reference.split("/"):
            target = target[step]
    names = [operation["operationId"] for path in document["paths"].values() for operation in path.values()]
    assert len(names) == len(set(names))
    assert {
        parameter for operation in (*list_endpoints(), *ADMIN_ENDPOINTS) for parameter in operation.path_params
    } == set(PATH_PARAMS)


@pytest.mark.parametrize(
    ("query", "sentence"),
    [
        ("limit=0", "'limit' must be an integer from 1 to 100."),
        ("limit=5.0", "'limit' must be an integer from 1 to 100."),
        ("offset=-1&limit=3", "'offset' must be an integer from 0 to 9900."),
        ("q=" + "a" * 501, "'q' must be at most 500 characters long."),
    ],
)
def test_invalid_parameter_error_states_the_constraint(query: str, sentence: str) -> None:
    with pytest.raises(InvalidInputError) as error:
        routing.parse_query(make_mocked_request("GET", f"/?{query}"), ListingSearchRequest)
    assert str(error.value) == sentence


def test_first_duplicate_wins() -> None:
    params = routing.parse_query(make_mocked_request("GET", "/?limit=2&limit=3&q=1"), ListingSearchRequest)
    assert (params.limit, params.q, params.offset) == (2, "1", 0)


def test_required_parameters_are_validated() -> None:
    with pytest.raises(InvalidInputError, match="'member' is required"):
        routing.parse_query(make_mocked_request("GET", "/"), ListingProofRequest)
    with pytest.raises(InvalidInputError, match="'member' must match"):
        routing.parse_query(make_mocked_request("GET", "/?member=x&sku=y"), ListingProofRequest)


def test_longest_query_fits_the_url_limit() -> None:
    for operation in list_endpoints():
        # A cursor is ASCII. Other text has up to four bytes per character, and three characters per encoded byte.
        fields = get_query_schemas(operation.query_type).items()
        sizes = [field.get("maxLength", 0) * (1 if name == "cursor" else 12) for name, field in fields]
        assert sum(sizes) < MAX_URL_BYTES, operation.name


async def test_index_leads_to_resources_that_name_a_typo(net: InMemoryCoop) -> None:
    async with populated_coop(net) as scene:
        index = await scene.node.json("/api/v1")
        for path in INDEX_ALIASES:
            response = await scene.node.request("GET", path)
            assert response.headers["Location"] == "/api/v1"
        for query in ("listings?sort=distance", "products?within_m=0"):
            assert "near=" in (await scene.node.json(f"/api/v1/{query}"))["note"]
        assert index["resources"]["members"] == "/api/v1/members{?limit,offset}"
        assert (await scene.node.get(index["reference_url"])).status == 200
        for endpoint in list_endpoints():
            if endpoint.method == "GET":
                response = await scene.node.get(scene.path_for(endpoint).partition("?")[0] + "?color=red")
                assert response.status == (400 if endpoint.path.startswith("/api/") else 200), endpoint.name
        response = await scene.node.get("/api/v1/listings?query=rye")
        assert response.json()["detail"].startswith("Unknown name 'query'. Did you mean 'q'? Valid here: near, ")
        body = {"orders": [{"items": [{"quantiy": 2}]}]}
        response = await scene.node.request("POST", index["actions"]["checkout"], json=body)
        assert response.status == 400
        assert "'orders[0].items[0].quantiy'. Did you mean 'quantity'?" in response.json()["detail"]


def test_bulk_action_names_the_step_for_credit_notes() -> None:
    action = openapi.build_openapi("1")["components"]["schemas"]["BulkActionInput"]["properties"]["action"]
    assert "`credit` issues the credit notes" in action["description"]


def test_order_webhook_mentions_the_events_without_an_order() -> None:
    description = openapi.build_openapi("1")["webhooks"]["order"]["post"]["description"]
    assert "`test`" in description
    assert "`notification`" in description
