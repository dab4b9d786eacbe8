"""Requests and checks that the tests of the HTTP API share."""

from __future__ import annotations

from typing import Any

from tests.support.tunnels import tunnel_session
from tests.support.web_harness import HttpResponse, RunningNode


def assert_problem(response: Any, status: int, kind: str) -> None:
    assert response.status == status, response.text
    assert response.headers["Content-Type"] == "application/problem+json; charset=utf-8"
    body = response.json()
    assert set(body) == {"type", "title", "status", "detail"}
    assert (body["type"], body["status"]) == (f"urn:coopnode:problem:{kind}", status)
    assert body["detail"].endswith(".")


async def post_application(node: RunningNode, body: bytes, content_type: str) -> HttpResponse:
    async with (
        tunnel_session(node.node.context, node.url) as client,
        client.post("/coop/v1/applications", data=body, headers={"Content-Type": content_type}) as response,
    ):
        return HttpResponse(response.status, response.headers.copy(), await response.text())
