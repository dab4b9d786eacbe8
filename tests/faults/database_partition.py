"""Packet loss and partitions between a hub and its database: what buyers see and what is lost.

Both run in one network namespace whose kernel drops their packets. Unlike a killed server, a partition notifies nobody.
Each side must time out, and until the server does, the dead connection holds the writer lock.
"""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import sys
from contextlib import ExitStack
from dataclasses import asdict
from pathlib import Path

from coopnode.modules.hub.postgres.driver import TCP_USER_TIMEOUT_MS
from tests.e2e import namespaces
from tests.e2e.shop_process import wait_until, write_stock_csv
from tests.faults.availability import (
    DOWNTIME_S,
    LISTING_COUNT,
    MAX_RECOVERY_S,
    BuyerLoad,
    SupervisedHub,
    run_outages,
    summarize_outages,
)
from tests.faults.suite import GuaranteeResult, SuiteBudget
from tests.support.postgres import PostgresServer

LONG_PARTITION_S = TCP_USER_TIMEOUT_MS / 1_000 + 20
FAULTS = {
    f"loses 1% of packets for {2 * DOWNTIME_S:.0f} s": "lose_some",
    f"is cut for {DOWNTIME_S:.0f} s": "cut_briefly",
    f"is cut for {LONG_PARTITION_S:.0f} s": "cut_for_long",
}


class TcpPostgresServer(PostgresServer):
    """A PostgreSQL server that listens on TCP."""

    def __init__(self) -> None:
        super().__init__(is_durable=True)
        self.configure(listen_addresses="'127.0.0.1'")
        self.stop("fast")
        self.start()

    def url(self, path: Path) -> str:
        """Return a connection URL that uses TCP."""
        return super().url(path).replace(f"host={self.folder}", "host=127.0.0.1")


class PartitionedHub(SupervisedHub):
    """A hub whose database connection can be disrupted."""

    load: BuyerLoad

    async def lose_some(self) -> None:
        """Drop 1% of packets."""
        await self._drop("numgen random mod 100 < 1", 2 * DOWNTIME_S)

    async def cut_briefly(self) -> None:
        """Drop all packets for less than the connection timeout."""
        await self._drop("", DOWNTIME_S)

    async def cut_for_long(self) -> None:
        """Drop all packets for longer than the connection timeout."""
        await self._drop("", LONG_PARTITION_S)

    async def _drop(self, expression: str, seconds: float) -> None:
        """Drop matching packets for a while, then wait until an order succeeds."""
        rules = "".join(f"tcp {port_field} 5432 {expression} drop; " for port_field in ("sport", "dport"))
        _run_nft(f"table inet cable {{ chain enter {{ type filter hook input priority 0; {rules}}}; }}")
        await asyncio.sleep(seconds)
        _run_nft("delete table inet cable")
        before = len(self.load.order_tokens)
        await asyncio.to_thread(
            wait_until, lambda: len(self.load.order_tokens) > before, "an order to succeed", MAX_RECOVERY_S
        )


def _run_nft(script: str) -> None:
    subprocess.run(["nft", script], check=True)


def run(budget: SuiteBudget) -> list[GuaranteeResult]:
    """Run each fault once. Requires root, because a user namespace has no account to run PostgreSQL."""
    skip_reason = namespaces.get_skip_reason() if os.geteuid() == 0 else "requires root"
    if skip_reason is not None:
        return [GuaranteeResult("the database connection is cut", "0 lost", skip_reason, True, coverage=0)]
    namespace = namespaces.NetworkNamespace()
    try:
        namespace.run("ip", "link", "set", "lo", "up")
        output = namespace.run(
            sys.executable, "-c", f"import {__name__} as it; it.run_in_namespace({str(budget.folder)!r})"
        )
    finally:
        namespace.close()
    return [GuaranteeResult(**fields) for fields in json.loads(output)]


def run_in_namespace(directory: str) -> None:
    """Run the faults and print the results as JSON."""
    with ExitStack() as stack:
        server = TcpPostgresServer()
        stack.callback(server.remove)
        hub = PartitionedHub(Path(directory), server, is_activated=True)
        stack.callback(hub.close)
        hub.load = hub.start(write_stock_csv(Path(directory) / "stock.csv", LISTING_COUNT))
        outages = asyncio.run(run_outages(hub, hub.load, FAULTS, 0))
        lost = asyncio.run(hub.find_lost_orders(hub.load.order_tokens))
    results = []
    for kind in FAULTS:
        measured, values = summarize_outages(outages[kind])
        measured += (
            f"; recovered after {values['recovery_s']} s; {len(lost)} of {len(hub.load.order_tokens)} checkouts lost"
        )
        target = "recovers automatically, 0 checkouts lost"
        results.append(
            GuaranteeResult(f"the database connection {kind}", target, measured, not lost, values, tuple(lost[:20]))
        )
    print(json.dumps([asdict(result) for result in results]))
