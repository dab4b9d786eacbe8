"""Wall-clock time from proposing a secret poll until voting is open, with every trustee a node process."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from benchmarks.results import BenchmarkResult
from coopnode.protocol.limits import MAX_TELLERS
from tests.e2e.shop_process import ShopProcess
from tests.support.secret_coop import HOUR_MS, start_teller_coop, wait_for_state


def benchmark_key_generation() -> Iterator[BenchmarkResult]:
    """Target: 30 s with 13 trustees. An open poll, which needs one block instead of five, is the baseline."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as base:
        shops = [ShopProcess.create(Path(base), f"trustee {number}") for number in range(MAX_TELLERS)]
        try:
            start_teller_coop(shops)
            open_s, secret_s = (_measure_opening_s(shops, is_secret=is_secret) for is_secret in (False, True))
        finally:
            for shop in shops:
                shop.kill()
    params = {"trustees": MAX_TELLERS}
    yield BenchmarkResult("key generation on real nodes", secret_s, "s", open_s, "s for an open poll", params)


def _measure_opening_s(shops: list[ShopProcess], *, is_secret: bool) -> float:
    started = time.monotonic()
    poll = shops[0].rpc("vote.propose", title="Shall we?", window_ms=HOUR_MS, secret=is_secret)["id"]
    view = wait_for_state(shops, poll, "open")
    assert len(view["secrecy"]["trustees"]) == (len(shops) if is_secret else 0)
    return time.monotonic() - started
