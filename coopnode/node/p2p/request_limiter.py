"""Concurrency limiter with per-connection fair queuing for peer requests.

Connections are served round-robin, so a burst delays only its sender. When the queue is full, a request is shed from
the longest queue. Its sender gets a retry delay that grows with the load and is jittered to avoid synchronized retries.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict, deque
from collections.abc import AsyncIterator, Hashable
from contextlib import asynccontextmanager
from typing import Generic, Protocol, TypeVar

from coopnode.common.environment import Environment
from coopnode.protocol.limits import MAX_RETRY_MS

MAX_CONCURRENT_REQUESTS = 2
"""Equal to the number of reader threads; further requests would only queue there, unseen."""
MAX_QUEUED_REQUESTS = 64
MIN_RETRY_MS = 100
INITIAL_SERVICE_TIME_MS = 20.0
"""Assumed response time before any has been measured."""


class QueueFullError(Exception):
    """The request queue is full; retry after *retry_ms*."""

    def __init__(self, retry_ms: int) -> None:
        super().__init__(f"too many requests; retry in {retry_ms} ms")
        self.retry_ms = retry_ms


class ResponseReceiver(Hashable, Protocol):
    """The connection that a response is sent on."""

    @property
    def is_full(self) -> bool:
        """Whether the send buffer is full."""

    async def drain(self) -> None:
        """Wait until the send buffer has room."""


ReceiverT = TypeVar("ReceiverT", bound=ResponseReceiver)


class PeerRequestLimiter(Generic[ReceiverT]):
    """Limits concurrent peer requests. *max_queued* applies to all connections together."""

    def __init__(
        self, env: Environment, max_concurrent: int = MAX_CONCURRENT_REQUESTS, max_queued: int = MAX_QUEUED_REQUESTS
    ) -> None:
        self._env = env
        self._max_concurrent = max_concurrent
        self._max_queued = max_queued
        self._active = 0
        self._queues: OrderedDict[ReceiverT, deque[asyncio.Future[None]]] = OrderedDict()
        self._retry_deadlines: dict[ReceiverT, int] = {}
        self._mean_ms = INITIAL_SERVICE_TIME_MS

    @property
    def queued_count(self) -> int:
        """Number of queued requests."""
        return sum(map(len, self._queues.values()))

    @asynccontextmanager
    async def acquire(self, connection: ReceiverT) -> AsyncIterator[None]:
        """Wait for a turn to serve a request and hold it during the `async with` block. Raises QueueFullError.

        A connection with a full send buffer waits without counting toward the concurrency limit.
        """
        while True:
            await connection.drain()
            await self._acquire_slot(connection)
            if not connection.is_full:
                break
            self._release_slot()  # other responses filled the send buffer during the wait
        started_ms = self._env.monotonic_ms()
        try:
            yield
        finally:
            self._mean_ms += (self._env.monotonic_ms() - started_ms - self._mean_ms) / 16
            self._release_slot()

    async def _acquire_slot(self, connection: ReceiverT) -> None:
        if self._active < self._max_concurrent:
            self._active += 1
            return
        if self.queued_count >= self._max_queued:
            self._shed_load(connection)
        future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._queues.setdefault(connection, deque()).append(future)
        try:
            await future
        except asyncio.CancelledError:
            if future.cancelled():
                self._remove_waiter(connection, future)
            elif future.exception() is None:
                self._release_slot()  # the slot had already been granted
            raise

    def _shed_load(self, connection: ReceiverT) -> None:
        """Make room in the full request queue by rejecting the newest request of the busiest connection.

        Raises QueueFullError instead if *connection* itself has about as many requests waiting.
        """
        longest = max(self._queues, key=lambda queued: len(self._queues[queued]), default=connection)
        if len(self._queues.get(longest, ())) <= len(self._queues.get(connection, ())) + 1:
            raise QueueFullError(self._compute_retry_ms(connection))
        future = self._queues[longest].pop()
        if not future.done():
            future.set_exception(QueueFullError(self._compute_retry_ms(longest)))

    def _release_slot(self) -> None:
        self._active -= 1
        while self._queues and self._active < self._max_concurrent:
            connection, queue = self._queues.popitem(last=False)
            future = queue.popleft()
            if queue:
                self._queues[connection] = queue  # move to the back of the round-robin order
            if not future.done():  # otherwise it was just cancelled
                self._active += 1
                future.set_result(None)

    def _remove_waiter(self, connection: ReceiverT, future: asyncio.Future[None]) -> None:
        queue = self._queues.get(connection, deque())
        if future in queue:
            queue.remove(future)
            if not queue:
                del self._queues[connection]

    def _compute_retry_ms(self, connection: ReceiverT) -> int:
        """Estimate how long a rejected peer should wait before retrying, from the length of the queue.

        Each peer that is already waiting to retry counts as one queued request, however often it was rejected.
        """
        now_ms = self._env.monotonic_ms()
        self._retry_deadlines = {
            rejected: until_ms for rejected, until_ms in self._retry_deadlines.items() if until_ms > now_ms
        }
        position = self.queued_count + len(self._retry_deadlines) + 1
        delay_ms = int(position * max(1.0, self._mean_ms) / self._max_concurrent)
        delay_ms = min(max(delay_ms, MIN_RETRY_MS), MAX_RETRY_MS // 2)
        retry_ms = self._env.random_int(delay_ms, 2 * delay_ms)
        self._retry_deadlines[connection] = now_ms + retry_ms
        return retry_ms
