"""The liveness and readiness probes, which are public, cheap and reveal nothing sensitive."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import hdrs, web

from coopnode.web.monitoring.readiness import ReadinessChecker


def create_routes(readiness: ReadinessChecker) -> Iterator[web.RouteDef]:
    """Return the monitoring routes."""

    async def healthz(_: web.Request) -> web.Response:
        """Liveness probe: the process responds and can use its database."""
        return text_response("ok") if readiness.is_alive else text_response("This node has failed.", 503)

    async def readyz(_: web.Request) -> web.Response:
        """Readiness probe: report whether the node is ready, or why not."""
        reasons = await readiness.get_unready_reasons()
        return text_response(" ".join(reasons), 503) if reasons else text_response("ready")

    yield web.get("/healthz", healthz)
    yield web.get("/readyz", readyz)


def text_response(text: str, status: int = 200) -> web.Response:
    """Return one line of text that is never cached."""
    return web.Response(text=f"{text}\n", status=status, headers={hdrs.CACHE_CONTROL: "no-store"})
