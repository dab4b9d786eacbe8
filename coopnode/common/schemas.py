"""Base classes and field types for API schemas.

Field names carry their units. Signed records are validated by the protocol layer, not here.
"""

from __future__ import annotations

from functools import cache
from typing import Annotated, Any

import msgspec
from msgspec import Meta

Json = dict[str, Any]
"""A JSON object without a fixed schema, such as a template context or a third-party payload."""

MAX_QUERY_CHARS = 500
MAX_LIMIT = 100
MAX_OFFSET = 9_900
"""The largest pagination offset. With a full page, it reaches the last result that the search index can return."""
DEFAULT_ROWS = 100
MAX_ROWS = 1_000
MAX_ROW_OFFSET = 1_000_000

_LATITUDE = r"-?(90(\.0{1,7})?|[0-8]?[0-9](\.[0-9]{1,7})?)"
_LONGITUDE = r"-?(180(\.0{1,7})?|(1[0-7][0-9]|[0-9]{1,2})(\.[0-9]{1,7})?)"
LAT_LON_PATTERN = rf"^({_LATITUDE},{_LONGITUDE})?$"
"""Latitude and longitude (52.52,13.405), or empty."""


def describe_field(text: str) -> Meta:
    """Return metadata that gives a field its OpenAPI description."""
    return Meta(description=text)


Count = Annotated[int, Meta(ge=0)]
TimestampMs = Annotated[int, describe_field("Milliseconds since 1970-01-01 UTC.")]
AgeSeconds = Annotated[int, Meta(ge=0, description="Age in whole seconds at the time of the response.")]
DurationMs = Annotated[int, Meta(ge=0, description="Milliseconds.")]
MemberId = Annotated[str, Meta(pattern="^[0-9a-f]{40}$", description="Member ID.")]
HexHash = Annotated[str, Meta(pattern="^[0-9a-f]{64}$")]
Flag = Annotated[int, Meta(ge=0, le=1, description="1: yes.")]


class ApiRequest(msgspec.Struct, frozen=True, kw_only=True):
    """Base class for requests."""


class ApiResponse(msgspec.Struct, frozen=True, kw_only=True):
    """Base class for responses. Unset fields are omitted, and new fields may be added at any time."""


class EmptyRequest(ApiRequest, frozen=True, kw_only=True):
    """A request without parameters."""


class PaginationRequest(ApiRequest, frozen=True, kw_only=True):
    """Pagination parameters."""

    limit: Annotated[int, Meta(ge=1, le=MAX_ROWS, description="Maximum number of results.")] = DEFAULT_ROWS
    offset: Annotated[int, Meta(ge=0, le=MAX_ROW_OFFSET, description="Number of results to skip.")] = 0


class PaginatedResponse(ApiResponse, frozen=True, kw_only=True):
    """One page of a list."""

    total: Annotated[int, Meta(ge=0, description="Total number of results.")]
    limit: Annotated[int, describe_field("The requested limit.")]
    offset: Annotated[int, describe_field("The requested offset.")]


@cache
def get_query_schemas(request_type: type[ApiRequest]) -> dict[str, dict[str, Any]]:
    """Return the JSON schema of each query parameter, without null, which a URL cannot express."""
    _, schemas = msgspec.json.schema_components([request_type])
    result = {}
    for name, field in schemas[request_type.__name__]["properties"].items():
        schema = {key: value for key, value in field.items() if key != "anyOf" and value is not None}
        for variant in field.get("anyOf", ()):
            schema |= {} if variant == {"type": "null"} else variant
        result[name] = schema
    return result


def to_json(value: Json | msgspec.Struct) -> str:
    """Encode a payload as JSON."""
    return msgspec.json.encode(value).decode()


LatLonText = Annotated[
    str,
    Meta(
        pattern=r"^(-?[0-9]{1,2}(\.[0-9]{1,7})?,-?[0-9]{1,3}(\.[0-9]{1,7})?)?$",
        description="Latitude and longitude: 52.52,13.405.",
    ),
]
