"""Tests for the request limiter: concurrency bound, fairness and retry delays."""

from __future__ import annotations

import asyncio
from collections import Counter, deque
from dataclasses import dataclass, field

import pytest

from coopnode.node.p2p.request_limiter import MIN_RETRY_MS, PeerRequestLimiter, QueueFullError
from coopnode.protocol.limits import MAX_RETRY_MS
from tests.support.members import FakeClock, make_environment


@dataclass(eq=False)
class FakeConnection:
    """The part of a connection that the limiter uses."""

    name: str
    writable: asyncio.Event = field(default_factory=asyncio.Event)

    def __post_init__(self) -> None:
        self.writable.set()

    @property
    def is_full(self) -> bool:
        return not self.writable.is_set()

    async def drain(self) -> None:
        await self.writable.wait()


class LimiterHarness:
    """Runs requests that hold their slot until the test releases them."""

    def __init__(self, concurrency: int = 2, queue_size: int = 8) -> None:
        self.clock = FakeClock()
        self.limiter: PeerRequestLimiter[FakeConnection] = PeerRequestLimiter(
            make_environment(self.clock, "gate"), concurrency, queue_size
        )
        self.active: list[str] = []
        self.served: list[str] = []
        self.rejected: list[tuple[str, int]] = []
        self.max_active = 0
        self.finish = asyncio.Semaphore(0)
        self.tasks: list[asyncio.Task[None]] = []

    async def request(self, peer: FakeConnection) -> None:
        try:
            async with self.limiter.acquire(peer):
                self.active.append(peer.name)
                self.max_active = max(self.max_active, len(self.active))
                await self.finish.acquire()
                self.active.remove(peer.name)
                self.served.append(peer.name)
        except QueueFullError as error:
            self.rejected.append((peer.name, error.retry_ms))

    def submit(self, peer: FakeConnection, count: int = 1) -> list[asyncio.Task[None]]:
        tasks = [asyncio.create_task(self.request(peer)) for _ in range(count)]
        self.tasks += tasks
        return tasks

    async def settle(self) -> None:
        for _ in range(10):
            await asyncio.sleep(0)

    async def serve(self, count: int) -> None:
        for _ in range(count):
            self.finish.release()
            await self.settle()

    async def cancel_all(self) -> None:
        for task in self.tasks:
            task.cancel()
        await asyncio.gather(*self.tasks, return_exceptions=True)


async def test_concurrency_is_bounded_and_all_are_served() -> None:
    harness = LimiterHarness(concurrency=2)
    harness.submit(FakeConnection("anna"), 6)
    await harness.settle()
    assert len(harness.active) == 2
    assert harness.limiter.queued_count == 4
    await harness.serve(6)
    assert (len(harness.served), harness.max_active, harness.rejected) == (6, 2, [])
    assert harness.limiter.queued_count == 0


async def test_connections_are_served_round_robin() -> None:
    harness = LimiterHarness(concurrency=1, queue_size=20)
    harness.submit(FakeConnection("greedy"), 8)
    await harness.settle()
    harness.submit(FakeConnection("bert"), 2)
    harness.submit(FakeConnection("cora"), 1)
    await harness.settle()
    await harness.serve(5)
    # One greedy request started before the others arrived; after that they alternate.
    assert harness.served[:5] == ["greedy", "greedy", "bert", "cora", "greedy"]
    await harness.serve(6)
    assert Counter(harness.served) == {"greedy": 8, "bert": 2, "cora": 1}


async def test_full_queue_evicts_from_the_longest_backlog() -> None:
    harness = LimiterHarness(concurrency=1, queue_size=8)
    harness.submit(FakeConnection("greedy"), 9)
    await harness.settle()
    bert = FakeConnection("bert")
    harness.submit(bert, 2)
    await harness.settle()
    assert [name for name, _ in harness.rejected] == ["greedy", "greedy"]
    harness.submit(bert, 10)
    await harness.settle()
    # Both end up with four queued requests.
    assert Counter(name for name, _ in harness.rejected) == {"greedy": 4, "bert": 8}
    await harness.serve(9)
    assert Counter(harness.served) == {"greedy": 5, "bert": 4}


async def test_unbounded_fifo_queue_starves_other_connections() -> None:
    """Control: shows what the limiter prevents."""
    harness = LimiterHarness(concurrency=1, queue_size=10**6)
    harness.limiter._queues.popitem = lambda last=True: _pop_fifo(harness.limiter)  # type: ignore[method-assign]
    harness.submit(FakeConnection("greedy"), 200)
    await harness.settle()
    harness.submit(FakeConnection("bert"))
    await harness.settle()
    assert harness.rejected == []
    await harness.serve(200)
    assert "bert" not in harness.served
    await harness.serve(1)
    assert harness.served[-1] == "bert"


def _pop_fifo(limiter: PeerRequestLimiter[FakeConnection]) -> tuple[FakeConnection, deque[asyncio.Future[None]]]:
    """Serve the oldest queue until it is empty."""
    connection = next(iter(limiter._queues))
    queue = limiter._queues[connection]
    del limiter._queues[connection]
    if len(queue) > 1:
        limiter._queues[connection] = queue
        limiter._queues.move_to_end(connection, last=False)
    return connection, queue


async def test_retry_delay_grows_with_load_and_is_jittered() -> None:
    harness = LimiterHarness(concurrency=1, queue_size=0)
    harness.submit(FakeConnection("inside"))
    await harness.settle()
    harness.submit(FakeConnection("first"))
    await harness.settle()
    assert MIN_RETRY_MS <= harness.rejected[0][1] <= 2 * MIN_RETRY_MS
    for number in range(3_000):
        harness.submit(FakeConnection(f"number {number}"))
    await harness.settle()
    delays = [retry_ms for _, retry_ms in harness.rejected]
    assert len(delays) == 3_001
    assert max(delays) <= MAX_RETRY_MS
    assert sum(delays[1500:1600]) > 4 * sum(delays[100:200])
    assert len(set(delays[-500:])) > 300, "retry delays should be jittered"
    await harness.cancel_all()


async def test_one_flooding_connection_does_not_raise_others_delay() -> None:
    harness = LimiterHarness(concurrency=1, queue_size=0)
    harness.submit(FakeConnection("inside"))
    await harness.settle()
    harness.submit(FakeConnection("greedy"), 3_000)
    await harness.settle()
    harness.submit(FakeConnection("bert"))
    await harness.settle()
    name, retry_ms = harness.rejected[-1]
    assert (name, retry_ms <= 4 * MIN_RETRY_MS) == ("bert", True)
    await harness.cancel_all()


async def test_rejections_expire_after_their_retry_delay() -> None:
    harness = LimiterHarness(concurrency=1, queue_size=0)
    harness.submit(FakeConnection("inside"))
    await harness.settle()
    for number in range(2_000):
        harness.submit(FakeConnection(f"number {number}"))
    await harness.settle()
    harness.clock.tick(minutes=2)
    harness.submit(FakeConnection("later"))
    await harness.settle()
    assert harness.rejected[-1][1] <= 2 * MIN_RETRY_MS
    await harness.cancel_all()


async def test_slow_receiver_does_not_hold_a_slot() -> None:
    harness = LimiterHarness(concurrency=1)
    slow = FakeConnection("slow")
    quick = FakeConnection("quick")
    harness.submit(slow, 2)
    await harness.settle()
    slow.writable.clear()  # the first response filled the send buffer while the second is queued
    harness.submit(quick, 3)
    await harness.settle()
    await harness.serve(4)
    assert harness.served == ["slow", "quick", "quick", "quick"]
    assert harness.active == []
    slow.writable.set()
    await harness.settle()
    await harness.serve(1)
    assert harness.served[-1] == "slow"


@pytest.mark.parametrize("when", ["waiting", "just admitted"])
async def test_cancelled_request_frees_its_slot(when: str) -> None:
    harness = LimiterHarness(concurrency=1)
    harness.submit(FakeConnection("anna"))
    await harness.settle()
    (cancelled,) = harness.submit(FakeConnection("bert"))
    harness.submit(FakeConnection("cora"))
    await harness.settle()
    if when == "just admitted":
        harness.limiter._release_slot()  # as if anna's request finished just as bert's is canceled
    cancelled.cancel()
    await harness.settle()
    if when == "just admitted":
        assert harness.active == ["anna", "cora"]
    else:
        await harness.serve(2)
        assert harness.served == ["anna", "cora"]
    await harness.cancel_all()
    assert harness.limiter.queued_count == 0
