"""A dishonest member signs mutations of every record and message type and sends them to a real node.

Usage: `python -m tests.faults.hostile.dishonest_member [--inputs 50000] [--seed 0]`. The seed fixes the mutations, but
not the keys or the timing.

The member is one of four tellers. After each batch, the node must still do its work, show the member's data without an
internal error, and count only what it shows. Bans and quotas are lifted, since they would only slow the attack down.
"""

from __future__ import annotations

import argparse
import asyncio
import gc
import html
import logging
import re
import sys
import tempfile
import threading
import time
import traceback
from collections import Counter
from collections.abc import Coroutine, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from random import Random
from typing import Any
from unittest.mock import patch
from urllib.parse import quote

from msgspec.structs import replace

from coopnode.modules.rfqs.rpc_schemas import AddRfq
from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.p2p.messaging.send_receive import RECOVERY_GRACE_MS
from coopnode.protocol.catalog.quota import DEFAULT_QUOTAS, QuotaTier
from coopnode.shop.orders.rpc_schemas import BuyItems
from tests.faults.hostile import member_seeds as seeds
from tests.faults.hostile.honest_node import HonestNode, NodeStuckError, run_honest_node
from tests.faults.hostile.member_attacks import DishonestMember
from tests.faults.suite import GuaranteeResult, SuiteBudget
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.guest_browser import GuestBrowser
from tests.support.order_environment import CUSTOMER
from tests.support.rpc import rpc

TARGET_INPUTS = 50_000
BATCH_SIZE = 2_500
BATCHES_PER_COOP = 4
MAX_LOOP_CPU_MS = 50
_RECORDS_PER_CATALOG = 400
_CATALOG_PAGES = """/ /?q=flour /?q=flour&sort=price /?q=flour&sort=unit_price /members /members/{0} /members/{0}/terms
/market /members/{0}/pages/s0 /brands/b0 /campaigns /admin/campaigns /admin/advertisements
/rfqs /guides /sitemap.xml /sitemap/pages.xml /shop/{0}/s0 /api/v1/members/{0}/legal /api/v1/rfqs /api/v1/categories
/api/v1/storefronts/{0} /api/v1/storefronts/{0}/s0 /api/v1/suggestions?q=fl /api/v1/export/listings.ndjson /admin/rfqs
/admin/group-buys /admin/discounts /admin/storefronts /admin/moderation /admin/treasury /admin/pickup-routes"""
_MESSAGE_PAGES = """/votes /minutes /api/v1/proposals /api/v1/votes.ics /api/v1/roster /admin /admin/health /admin/coop
/admin/peers /admin/orders /admin/orders?side=buyer /admin/rooms /admin/rfqs /admin/customers /admin/suppliers
/admin/jobs /admin/storefronts /admin/price-lists /admin/treasury /admin/treasury/direct-debit /admin/proxy
/admin/bills"""
_DETAIL_LINK = re.compile(r'href="(/(?:votes|shop|product|admin/(?:orders|rooms|rfqs|customers|group-buys))/[^"#]+)')


class AttackReport(logging.Handler):
    """Counts inputs and collects failures, including every exception that the node logs."""

    def __init__(self) -> None:
        super().__init__(logging.WARNING)
        self.sent = Counter[str]()
        self.accepted = Counter[str]()
        self.failures: dict[str, str] = {}
        """One example for each distinct failure."""
        self.max_loop_cpu_ms = 0.0

    def emit(self, record: logging.LogRecord) -> None:
        if record.exc_info and (error := record.exc_info[1]) is not None:
            frames = [frame for frame in traceback.extract_tb(error.__traceback__) if "/coopnode/" in frame.filename]
            places = " ".join(f"{frame.filename.rpartition('/coopnode/')[2]}:{frame.lineno}" for frame in frames[-3:])
            self.fail(f"{type(error).__name__} at {places}", str(error))
        elif record.levelno >= logging.ERROR:
            self.fail(str(record.msg), record.getMessage())

    def fail(self, failure: str, example: str) -> None:
        if failure not in self.failures:
            self.failures[failure] = example[:200]
            print(f"FAILED {failure}: {example[:200]!a}", flush=True)

    def summarize(self) -> str:
        counts = ", ".join(f"{name} {number:,}" for name, number in self.sent.most_common())
        return f"{self.sent.total():,} inputs ({counts}); at most {self.max_loop_cpu_ms:.0f} ms on the event loop"

    @contextmanager
    def measure_loop(self) -> Iterator[None]:
        """Measure the CPU time of each callback of this thread's event loop, without imports and garbage collection."""
        run = asyncio.Handle._run
        thread = threading.current_thread()
        own_task = asyncio.current_task()

        def run_measured(handle: Any) -> None:
            modules = len(sys.modules)
            task = getattr(handle._callback, "__self__", handle)
            started_s = time.perf_counter()
            started_cpu_s = time.thread_time()
            run(handle)
            # A thread cannot use more time than has passed, but in a virtual machine its clock can jump by 100 ms.
            cpu_ms = 1_000 * min(time.thread_time() - started_cpu_s, time.perf_counter() - started_s)
            # The test's mail server shares the loop, and reads a whole message with attachments in one step.
            is_mail_server = isinstance(task, asyncio.Task) and "SMTP._handle_client" in repr(task.get_coro())
            is_node = threading.current_thread() is thread and task is not own_task and not is_mail_server
            if is_node and modules == len(sys.modules):
                self.max_loop_cpu_ms = max(self.max_loop_cpu_ms, cpu_ms)
                if cpu_ms > MAX_LOOP_CPU_MS:
                    self.fail("the event loop was held", f"{cpu_ms:.0f} ms by {task}")

        gc.disable()
        try:
            with patch.object(asyncio.Handle, "_run", run_measured):
                yield
        finally:
            gc.enable()


class AttackRun:
    """The batches that one co-op receives."""

    def __init__(self, honest: HonestNode, member: DishonestMember, admin: AdminSession, report: AttackReport) -> None:
        self._honest = honest
        self._member = member
        self._admin = admin
        self._report = report
        self._member_hex = member.context.member_id.hex()
        self._visited: set[str] = set()

    async def send_batch(self, size: int, *, with_sweep: bool, is_last: bool) -> None:
        """Send about *size* inputs and check the node. The last batch may end the membership."""
        member = self._member
        share = size // 20
        for start in range(0, 9 * share, _RECORDS_PER_CATALOG):
            number = min(9 * share - start, _RECORDS_PER_CATALOG)
            await self._attack(member.publish_records(number, with_sweep=with_sweep and not start))
            await self._check_catalog(page_count=number // 10)
        sales = [await self._request_quote() for _ in range(share // 10 + 1)]
        await self._attack(
            member.send_direct_messages(share),
            member.send_order_events(2 * share, sales),
            member.send_room_entries(share),
            member.send_requests(2 * share),
            member.send_statements(3 * share, sorted(seeds.load_statements().keys() - {"leave"})),
            member.send_wire_messages(share),
        )
        if is_last:
            await self._attack(
                member.send_heads(share), member.send_statements(9, ["leave"]), member.send_key_changes(share)
            )
        # A false report of lost data pauses automatic replies once. See the threat model.
        self._honest.coop.clock.ahead_ms += RECOVERY_GRACE_MS
        await self._honest.check()
        await self._visit(_MESSAGE_PAGES.split(), share)

    async def _attack(self, *attacks: Coroutine[Any, Any, None]) -> None:
        """Run attacks on an event loop of their own, so that the node's can be measured."""

        async def run_all() -> None:
            try:
                for step in attacks:
                    await step
            finally:
                await self._member.close()

        with self._report.measure_loop():
            await asyncio.to_thread(asyncio.run, run_all())

    async def _request_quote(self) -> bytes:
        limit = {"max_total_minor": 10**9, "currency": "EUR"}
        fields = {"member": self._member_hex, "items": [["a0", 2]], "customer": CUSTOMER, "price_limit": limit}
        return bytes.fromhex((await self._honest.http.perform(rpc(BuyItems), **fields))["id"])

    async def _check_catalog(self, page_count: int) -> None:
        http = self._honest.http
        member = self._member_hex
        last_seq = await http.node.read(lambda tx: tx.catalogs.get_last_change_seq())

        async def is_indexed() -> bool:
            return http.node.indexer.searchable_seq >= last_seq

        await self._honest.wait_for("index the dishonest catalog", is_indexed)
        skus = list[str]()
        cursor = None
        while cursor != "":
            page = await http.json(f"/api/v1/products?seller={member}&grouping=none&limit=100&cursor={cursor or ''}")
            skus = skus + [product["listing"]["sku"] for product in page["products"]]
            cursor = page["cursor"]
        for name, total in {
            "search total": page["total"],
            "seller's listing count": (await http.json(f"/api/v1/members/{member}"))["listings"],
            "sitemap": (await http.get(f"/sitemap/{member}/all.xml")).text.count("<url>"),
        }.items():
            if total != len(skus):
                self._report.fail(f"the {name} disagrees with the results", f"{total} instead of {len(skus)}")
        if "Wheat flour" not in (await http.get("/?q=flour")).text:
            self._report.fail("the honest offer is not on the first page", "/?q=flour")
        listings = [f"/listing/{member}/{quote(sku)}" for sku in skus[:page_count]]
        await self._visit([*_CATALOG_PAGES.format(member).split(), *listings], page_count // 4)
        await http.request("POST", "/api/v1/shopping-lists/match", json={"text": "2 kg flour"})
        guest = GuestBrowser(http)
        await guest.add_to_cart(*((member, sku, 2) for sku in skus[:page_count]))
        for path in ("/cart", "/cart/checkout"):
            await guest.get(path)

    async def _visit(self, paths: list[str], max_links: int) -> None:
        """Load pages, and some of the detail pages that they link to."""
        links: set[str] = set()
        for path in paths:
            links.update(map(html.unescape, _DETAIL_LINK.findall(await self._load(path))))
        for path in sorted(links - self._visited, key=lambda link: link[::-1])[:max_links]:
            self._visited.add(path)
            await self._load(path)

    async def _load(self, path: str) -> str:
        response = await (self._admin if path.startswith("/admin") else self._honest.http).get(path)
        if response.status >= 500:
            self._report.fail(f"status {response.status} from {re.sub('[0-9a-f]{16}.*', '…', path)}", path)
        return response.text


async def _attack_coop(directory: Path, inputs: int, rng: Random, report: AttackReport, timeout_s: float) -> None:
    async with run_honest_node(directory, "Bakery", "Dairy", "Mallory") as honest:
        with closing(honest.coop.shops.pop()) as mallory:
            honest.timeout_s = timeout_s
            await honest.publish_product(seeds.SKU, "Wheat flour 1 kg")
            await honest.http.perform(rpc(AddRfq), item=seeds.RFQ_TITLE)
            poll = await honest.http.perform(rpc(CreateProposal), title="Buy a van?", window_ms=10**8)
            for _ in range(4):
                await honest.exchange_gossip()
            member = DishonestMember(mallory.context, honest.node, bytes.fromhex(poll["id"]), rng, report.sent)
            attack_run = AttackRun(honest, member, await log_in_admin(honest.http), report)
            is_first = not report.sent
            batch_count = min(max(inputs // BATCH_SIZE, 2), BATCHES_PER_COOP)
            for batch in range(batch_count):
                member.is_structural, size = batch % 2 == 1, min(max(inputs // batch_count, 200), BATCH_SIZE)
                await attack_run.send_batch(size, with_sweep=is_first and batch < 2, is_last=batch == batch_count - 1)
                print(report.summarize(), flush=True)
            report.accepted += member.accepted


async def attack(
    directory: Path, inputs: int, seed: int, seconds: float = float("inf"), timeout_s: float = 90
) -> AttackReport:
    """Attack new co-ops until *inputs* are sent, *seconds* have passed, or a node is stuck for *timeout_s*."""
    report = AttackReport()
    rng = Random(seed)
    deadline_s = time.monotonic() + seconds
    quota = replace(DEFAULT_QUOTAS[QuotaTier.ACTIVE], statements_per_minute=60_000, heads_per_minute=60_000)
    logging.getLogger().addHandler(report)
    try:
        with (
            patch.dict(DEFAULT_QUOTAS, {QuotaTier.ACTIVE: quota}),
            patch("coopnode.node.p2p.peer_bans.INITIAL_BAN_MS", 0),
        ):
            while (sent := report.sent.total()) < inputs and time.monotonic() < deadline_s:
                await _attack_coop(directory / str(sent), inputs - sent, rng, report, timeout_s)
    except NodeStuckError as error:
        report.fail(str(error), f"after {report.sent.total()} inputs")
    finally:
        logging.getLogger().removeHandler(report)
    return report


def run(budget: SuiteBudget) -> list[GuaranteeResult]:
    """Run the suite for `python -m tests.faults`."""
    report = asyncio.run(attack(budget.folder, TARGET_INPUTS, budget.seed, budget.seconds))
    return [
        GuaranteeResult(
            "No record or message of a member stops a node",
            f"{TARGET_INPUTS:,} inputs; no internal error; at most {MAX_LOOP_CPU_MS} ms on the event loop",
            report.summarize(),
            not report.failures,
            {"inputs": report.sent.total(), "max_loop_cpu_ms": report.max_loop_cpu_ms},
            tuple(map(": ".join, report.failures.items())),
            min(1, report.sent.total() / TARGET_INPUTS),
        )
    ]


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.faults.hostile.dishonest_member")
    parser.add_argument("--inputs", type=int, default=TARGET_INPUTS)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--timeout", type=float, default=90, help="seconds after which the node counts as stuck")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="coopnode-dishonest-") as directory:
        report = asyncio.run(attack(Path(directory), args.inputs, args.seed, timeout_s=args.timeout))
    print(f"Acknowledged direct messages: {dict(report.accepted)}", f"{len(report.failures)} failures", sep="\n")
    return bool(report.failures)


if __name__ == "__main__":
    sys.exit(main())
