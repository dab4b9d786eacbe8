"""Kill the PostgreSQL primary under load and promote its standby: what buyers see and what is lost.

Runs with a synchronous, an asynchronous and a disconnected standby. In the last case the database loses acknowledged
orders, and the node must detect that and restart.
"""

from __future__ import annotations

import asyncio
import os
import shutil
import signal
from contextlib import suppress
from pathlib import Path
from subprocess import CalledProcessError

from tests.e2e.shop_process import write_stock_csv
from tests.faults.availability import (
    DOWNTIME_S,
    MAX_RECOVERY_S,
    BuyerLoad,
    SupervisedHub,
    run_outages,
    summarize_outages,
)
from tests.faults.suite import GuaranteeResult, SuiteBudget
from tests.support.postgres import PostgresServer, PostgresStandby

LISTING_COUNT = 2_000
UNREPLICATED_ORDERS = 2
"""Checkouts acknowledged between disconnecting the standby and killing the primary."""
REPLICATION_MODES = {
    "sync": "a primary with synchronous replication",
    "async": "a primary with asynchronous replication",
    "disconnected": "a primary from which it was disconnected",
}


class ReplicatedServer(PostgresServer):
    """A primary with a standby."""

    def __init__(self, kind: str) -> None:
        super().__init__(is_durable=True)
        self.standby = PostgresStandby(self)
        if kind == "sync":
            self.configure(synchronous_standby_names="'*'")
            self.reload()

    def url(self, path: Path) -> str:
        """Return a connection URL that selects whichever server is writable."""
        hosts = f"host={self.folder},{self.standby.folder}"
        return super().url(path).replace(f"host={self.folder}", hosts) + "&target_session_attrs=read-write"

    async def disconnect_standby(self, load: BuyerLoad) -> None:
        """Stop replication and wait until a few more orders have been acknowledged."""
        self.standby.configure(primary_conninfo="''")
        self.standby.reload()
        target_count = len(load.order_tokens) + UNREPLICATED_ORDERS
        async with asyncio.timeout(MAX_RECOVERY_S):
            while True:
                if len(load.order_tokens) >= target_count:
                    return
                await asyncio.sleep(0.1)

    async def fail_over(self) -> None:
        """Kill the primary and promote the standby after a delay."""
        os.kill(self.pid, signal.SIGKILL)
        await asyncio.sleep(DOWNTIME_S)
        await asyncio.to_thread(self.standby.promote)

    def remove(self) -> None:
        """Stop and delete both servers."""
        with suppress(CalledProcessError):  # The primary was killed.
            self.stop()
        shutil.rmtree(self.folder, ignore_errors=True)
        self.standby.remove()


class FailoverHub(SupervisedHub):
    """A hub on a replicated database."""

    server: ReplicatedServer
    kind = ""
    load: BuyerLoad

    def start(self, stock: Path) -> BuyerLoad:
        """Start the node and keep its load generator."""
        self.load = super().start(stock)
        return self.load

    async def kill_database(self) -> None:
        """Kill the primary and fail over to the standby."""
        if self.kind == "disconnected":
            await self.server.disconnect_standby(self.load)
        await self.server.fail_over()


def run(budget: SuiteBudget) -> list[GuaranteeResult]:
    """Fail over once in each replication mode."""
    stock = write_stock_csv(budget.folder / "stock.csv", LISTING_COUNT)
    results = []
    for number, (kind, text) in enumerate(REPLICATION_MODES.items()):
        pair = ReplicatedServer(kind)
        try:
            hub = FailoverHub(budget.folder / str(number), pair, is_activated=True)
            try:
                load = hub.start(stock)
                hub.kind = kind
                outages = asyncio.run(run_outages(hub, load, {"primary": "kill_database"}, 0))
                lost = asyncio.run(hub.find_lost_orders(load.order_tokens))
            finally:
                hub.close()
        finally:
            pair.remove()
        measured, values = summarize_outages(outages["primary"])
        measured += (
            f"; recovered after {values['recovery_s']} s; {len(lost)} of {len(load.order_tokens)} checkouts lost"
        )
        target = "recovers automatically" + (", 0 checkouts lost" if kind == "sync" else "")
        values |= {"carts": len(load.order_tokens), "lost": len(lost)}
        passed = bool(load.order_tokens) and not (kind == "sync" and lost)
        results.append(
            GuaranteeResult(f"a standby takes over from {text}", target, measured, passed, values, tuple(lost[:20]))
        )
    return results
