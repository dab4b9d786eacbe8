"""Request counts, response times and event loop lag.

No client addresses or URLs are recorded, except the address of an untrusted proxy. Labels are derived from the route,
so their cardinality is bounded.
"""

from __future__ import annotations

import asyncio
from collections import Counter, defaultdict, deque
from collections.abc import AsyncIterator

from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

from coopnode.common.metrics import HistogramMetric, MetricFamily
from coopnode.node.server.middleware.fair_queue import SEARCH_ROUTES
from coopnode.node.server.middleware.rate_limit import detect_untrusted_proxy
from coopnode.node.state.supervision import TaskSupervisor, cancel_tasks, idle

LATENCY_BUCKETS_S = (0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0)
LOOP_LAG_BUCKETS_S = (0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 5.0)
LAG_SAMPLE_INTERVAL_S = 0.5
LAG_WINDOW_SAMPLES = 120
"""Samples kept for the maximum lag: one minute's worth."""
CLIENT_GONE_STATUS = "client_closed"
"""Status label for requests whose client disconnected."""
KIND_BY_PATH_PREFIX = {
    **dict.fromkeys(("api", "coop", "gossip", "list", "admin"), ""),
    **dict.fromkeys(("healthz", "readyz", "metrics"), "monitoring"),
    **dict.fromkeys(("cart", "order", "account"), "checkout"),
    **dict.fromkeys(("room", "calendar", "goal"), "room"),
    **dict.fromkeys(("static", "theme", "image", "images"), "static"),
    "circuit": "gossip",
    "login": "admin",
    "at": "tenant",
    "webhooks": "webhook",
}
"""Maps a route's first path segment to its label. "" means the segment itself."""


class RequestMetrics:
    """Request statistics since the node started."""

    def __init__(self) -> None:
        self.requests: Counter[tuple[str, str]] = Counter()
        """Counts by kind and status."""
        self.untrusted_proxy = ""
        """The address of a proxy that was seen but is not in `trusted_proxies`."""
        self._latency: defaultdict[str, HistogramMetric] = defaultdict(lambda: HistogramMetric(LATENCY_BUCKETS_S))
        self._loop_lag = HistogramMetric(LOOP_LAG_BUCKETS_S)
        self._has_request = asyncio.Event()
        self._recent_lags: deque[float] = deque([0.0], LAG_WINDOW_SAMPLES)

    @property
    def server_errors(self) -> int:
        """Number of 5xx responses."""
        return sum(number for (_, status), number in self.requests.items() if status.startswith("5"))

    @property
    def max_loop_lag_s(self) -> float:
        """The highest event loop lag in the last minute."""
        return max(self._recent_lags)

    def create_middleware(self) -> Middleware:
        """Return middleware that counts requests and times all except streams and WebSockets."""

        @web.middleware
        async def record_request(request: web.Request, handler: Handler) -> web.StreamResponse:
            self._has_request.set()
            clock = asyncio.get_running_loop().time
            kind = get_request_kind(request)
            status = CLIENT_GONE_STATUS
            started_s = clock()
            self.untrusted_proxy = detect_untrusted_proxy(request) or self.untrusted_proxy
            try:
                response = await handler(request)
                status = str(response.status)
                if isinstance(response, web.Response):
                    self._latency[kind].observe(clock() - started_s)
                return response
            except web.HTTPException as error:
                status = str(error.status)
                raise
            finally:
                self.requests[kind, status] += 1

        return record_request

    async def lag_monitor_context(self, tasks: TaskSupervisor, _: web.Application) -> AsyncIterator[None]:
        """Measure event loop lag for the lifetime of the application."""
        task = tasks.start("event loop lag", self._measure_lag)
        yield
        await cancel_tasks(task)

    async def _measure_lag(self) -> None:
        clock = asyncio.get_running_loop().time
        while True:
            # Lag only matters to requests, so an unvisited node does not wake up to measure it.
            await idle(None, self._has_request)
            self._has_request.clear()
            for _ in range(LAG_WINDOW_SAMPLES):
                started_s = clock()
                await idle(LAG_SAMPLE_INTERVAL_S)
                lag_s = max(0.0, clock() - started_s - LAG_SAMPLE_INTERVAL_S)
                self._loop_lag.observe(lag_s)
                self._recent_lags.append(lag_s)
            if not self._has_request.is_set():
                self._recent_lags = deque([0.0], LAG_WINDOW_SAMPLES)

    def get_series(self) -> list[MetricFamily]:
        """Return the metrics as Prometheus series."""
        requests = [({"kind": kind, "status": status}, count) for (kind, status), count in self.requests.items()]
        latencies = [({"kind": kind}, histogram) for kind, histogram in self._latency.items()]
        return [
            MetricFamily("coopnode_http_requests_total", "counter", "HTTP requests handled since startup.", requests),
            MetricFamily(
                "coopnode_http_request_duration_seconds", "histogram", "HTTP response time in seconds.", latencies
            ),
            MetricFamily(
                "coopnode_event_loop_lag_seconds", "histogram", "Event loop lag in seconds.", [({}, self._loop_lag)]
            ),
        ]


def get_request_kind(request: web.Request) -> str:
    """Return the `kind` label under which a request is counted in metrics, such as "search" or "page"."""
    resource = request.match_info.route.resource
    if resource is None:
        return "unmatched"
    if resource.canonical in SEARCH_ROUTES:
        return "search"
    if resource.canonical.startswith("/coop/v1/messages"):
        return "message"
    segment = resource.canonical.split("/")[1]
    return KIND_BY_PATH_PREFIX.get(segment, "page") or segment
