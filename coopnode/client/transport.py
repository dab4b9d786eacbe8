"""Blocking HTTP transport for the API client.

GET responses are cached and revalidated by ETag. For concurrent requests, use one client per thread.
"""

from __future__ import annotations

import http.client
import re
import urllib.error
import urllib.request
import zlib
from collections import OrderedDict
from collections.abc import Iterator
from contextlib import closing
from urllib.parse import quote, urlencode, urljoin

import msgspec

from coopnode.common.errors import NodeError
from coopnode.common.schemas import ApiRequest
from coopnode.modules.api_docs.openapi import ProblemDetails
from coopnode.node.server.api.endpoints import ApiEndpoint, ResponseT

MAX_CACHED_RESPONSES = 100
_NEXT_LINK = re.compile(r'<([^>]*)>; rel="next"')
CONNECTION_ERRORS = (OSError, http.client.HTTPException)
"""Exceptions that indicate a failed connection."""


class HttpTransport:
    """Sends API requests to one node."""

    def __init__(self, url: str, timeout_s: float) -> None:
        self.url = url.rstrip("/")
        self._timeout_s = timeout_s
        self._cache: OrderedDict[str, tuple[str, bytes, str]] = OrderedDict()

    def get(self, endpoint: ApiEndpoint[ResponseT], params: ApiRequest | None = None, **path_params: str) -> ResponseT:
        """Send a GET request and return the decoded response. Raises NodeError on failure."""
        return next(self.iter_pages(endpoint, params, **path_params))

    def post(self, endpoint: ApiEndpoint[ResponseT], payload: ApiRequest, **path_params: str) -> ResponseT:
        """Send a POST request with a JSON body and return the decoded response. Raises NodeError on failure."""
        assert endpoint.response_type is not None, f"{endpoint.name} has no JSON response type"
        body = self.send("POST", self.build_url(endpoint, None, **path_params), {}, payload)
        return msgspec.json.decode(body, type=endpoint.response_type)

    def iter_pages(
        self, endpoint: ApiEndpoint[ResponseT], params: ApiRequest | None = None, **path_params: str
    ) -> Iterator[ResponseT]:
        """Yield every page of a paginated response."""
        assert endpoint.response_type is not None, f"{endpoint.name} has no JSON response type"
        url = self.build_url(endpoint, params, **path_params)
        while url:
            body, link = self._fetch_cached(url)
            yield msgspec.json.decode(body, type=endpoint.response_type)
            next_link = _NEXT_LINK.search(link)
            url = urljoin(url, next_link[1]) if next_link else ""

    def build_url(self, endpoint: ApiEndpoint[ResponseT], params: ApiRequest | None = None, **path_params: str) -> str:
        """Return the URL of a request, omitting parameters that have their default value."""
        values = {} if params is None else msgspec.structs.asdict(params)
        defaults = {} if params is None else {field.name: field.default for field in msgspec.structs.fields(params)}
        query = {name: value for name, value in values.items() if value != defaults[name]}
        if path_params.get("sku") in (".", ".."):
            query["sku"] = path_params.pop("sku")  # dot segments cannot appear in a URL path
            path_params["sku"] = ""
        path = endpoint.openapi_path.format(**{name: quote(value, safe="") for name, value in path_params.items()})
        return f"{self.url}{path}" + (f"?{urlencode(query)}" if query else "")

    def iter_lines(self, url: str, **headers: str) -> Iterator[bytes]:
        """Yield the lines of a streamed response. An incomplete last line is dropped."""
        with closing(self._open(url, headers)) as response:
            decompress = (
                zlib.decompressobj(wbits=31).decompress if response.headers["Content-Encoding"] == "gzip" else bytes
            )
            buffer = b""
            while chunk := response.read1(65_536):
                *lines, buffer = (buffer + decompress(chunk)).split(b"\n")
                yield from lines

    def _fetch_cached(self, url: str) -> tuple[bytes, str]:
        """GET a URL and return its body and Link header. Uses the cached response if the ETag is unchanged."""
        etag, body, link = self._cache.pop(url, ("", b"", ""))
        with closing(self._open(url, {"If-None-Match": etag} if etag else {})) as response:
            if response.status != http.client.NOT_MODIFIED:
                etag = response.headers["ETag"] or ""
                body = _read_body(response)
                link = response.headers["Link"] or ""
        if etag:
            self._cache[url] = etag, body, link
            if len(self._cache) > MAX_CACHED_RESPONSES:
                self._cache.popitem(last=False)
        return body, link

    def send(self, method: str, url: str, headers: dict[str, str], payload: ApiRequest | None = None) -> bytes:
        """Send an uncached request, with a JSON body if there is one, and return the response's body."""
        body = None if payload is None else msgspec.json.encode(payload)
        if body is not None:
            headers = {**headers, "Content-Type": "application/json"}
        with closing(self._open(url, headers, body, method)) as response:
            return _read_body(response)

    def _open(
        self, url: str, headers: dict[str, str], body: bytes | None = None, method: str = "GET"
    ) -> http.client.HTTPResponse:
        """Send a request. Raises NodeError on an error response or a connection failure."""
        if not url.startswith(("http://", "https://")):
            raise NodeError(
                "Invalid node URL '{url}': it must start with http:// or https://.", url=url, code="bad_input"
            )
        request = urllib.request.Request(url, body, {"Accept-Encoding": "gzip"}, method=method)  # noqa: S310 - scheme checked above
        for name, value in headers.items():
            request.add_unredirected_header(name, value)  # a redirect must not take a token to another host
        try:
            response = urllib.request.urlopen(request, timeout=self._timeout_s)  # noqa: S310
        except urllib.error.HTTPError as error:
            if error.code == http.client.NOT_MODIFIED:
                return error  # type: ignore[return-value]  # HTTPError has the response interface
            raise _parse_error(error) from None
        except CONNECTION_ERRORS as error:
            raise NodeError(
                "Cannot connect to the node at {url}: {reason}.",
                url=self.url,
                reason=error,
                status=503,
                code="unreachable",
            ) from error
        assert isinstance(response, http.client.HTTPResponse)
        return response


def _read_body(response: http.client.HTTPResponse | urllib.error.HTTPError) -> bytes:
    body = response.read()
    return zlib.decompress(body, wbits=31) if response.headers["Content-Encoding"] == "gzip" else body


def _parse_error(error: urllib.error.HTTPError) -> NodeError:
    """Convert an HTTP error response to a NodeError."""
    with error:
        body = _read_body(error)
    try:
        problem = msgspec.json.decode(body, type=ProblemDetails)
    except msgspec.DecodeError:
        return NodeError(
            "Unexpected response with status {http_status}. Check that the URL points to a node.",
            http_status=error.code,
            status=error.code,
            code="no_node",
        )
    return NodeError(problem.detail, status=error.code, code=problem.type.rpartition(":")[2])
