"""The soak scenario: run a co-op for many weeks and check that node state does not grow over time.

A few minutes of each week are simulated, including one poll. Then wall clocks jump to the next week, while connections,
timers and memory are kept.

Consensus, orders and catalog contents are not simulated. Instead, polls are opened, closed and pruned directly on all
nodes.
"""

from __future__ import annotations

import gc
import sys
from dataclasses import replace
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import Any

from msgspec import structs

from benchmarks.simulator import metrics
from benchmarks.simulator.cluster import SimulatedCluster
from benchmarks.simulator.coop import SimulatedCoop, VerificationCache
from benchmarks.simulator.host import SimulationEnvironment
from benchmarks.simulator.metrics import SimulationMetrics, TrafficMeter
from benchmarks.simulator.network import ConnectionEndpoint, SimulatedNetwork
from benchmarks.simulator.node import SimulatedNode
from benchmarks.simulator.parameters import SimulationParameters
from benchmarks.simulator.recorder import SimulationRecorder
from benchmarks.simulator.scheduler import MS, SECOND, EventScheduler
from benchmarks.simulator.storage import SharedItems
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.protocol.durations import DAY_MS, WEEK_MS
from coopnode.protocol.governance.charter import DEFAULT_RULES, ORDINARY
from coopnode.protocol.governance.polls import PollResult, PollState
from coopnode.protocol.governance.state import PollOutcome
from coopnode.protocol.governance.statements import BALLOT, CONTACT, PROPOSAL, SignedStatement

MAX_CONVERGENCE_S = 60.0
UPGRADE_INTERVAL_WEEKS = 4
"""Interval at which nodes restart, one after another, for a software upgrade."""
LONG_LIVED_NODE_STRIDE = 5
"""Every fifth node never restarts, and its memory use is measured."""
QUARTERS = ("first", "second", "third", "fourth")
BYTES_PER_SEEN_ITEM = 1_000
"""Memory allowance per received gossip item, for the deduplication cache and the recent-item cache.

Both have their own limits in the protocol.
"""
_SHARED_TYPES = (
    SimulationEnvironment,
    SimulatedCoop,
    VerificationCache,
    LocalCoopView,
    SharedItems,
    SimulationRecorder,
    EventScheduler,
    SimulatedNetwork,
    ConnectionEndpoint,
)
_CODE_TYPES = (type, ModuleType, FunctionType, BuiltinFunctionType)


class SoakWorkload:
    """Generates the weekly activity of a co-op."""

    def __init__(self, cluster: SimulatedCluster) -> None:
        self.cluster = cluster
        self.restarts = 0
        self.statement_count = 0
        self._revision = 0
        self._poll: PollState | None = None

    def sign(self, node: SimulatedNode, kind: str, fields: dict[str, Any]) -> SignedStatement:
        """Sign a member's statement, such as a ballot, with a revision higher than all earlier ones."""
        self._revision += 1
        return self.cluster.coop.sign_statement(node.member, kind, self._revision, fields)

    def publish_statement(self, node: SimulatedNode, kind: str, fields: dict[str, Any]) -> None:
        """Make a node publish a signed statement, such as a ballot, if the node is up."""
        if node.is_up:
            self.statement_count += 1
            node.publish_statement(self.sign(node, kind, fields).signed.to_bytes())

    def open_poll(self, week: int) -> None:
        """Close the previous poll and open the next one on all nodes."""
        cluster = self.cluster
        now_ms = cluster.nodes[0].now_ms()
        proposal_fields = {
            "title": f"Question of week {week}",
            "text": "",
            "method": "yes_no",
            "options": [],
            "seats": 1,
            "window_ms": 0,
            "hidden": False,
            "review_ms": 0,
            "effect": {"kind": "resolve"},
        }
        proposal = self.sign(cluster.nodes[week % len(cluster.nodes)], PROPOSAL, proposal_fields)
        view = cluster.coop.view
        state = view.state
        poll = PollState(
            proposal,
            ORDINARY,
            DEFAULT_RULES[ORDINARY],
            state.slot,
            now_ms,
            now_ms + WEEK_MS,
            0,
            state.active,
            (),
            0,
            0,
        )
        previous_poll = self._poll
        outcomes = dict(state.outcomes)
        if previous_poll is not None:
            voters = len(previous_poll.voters)
            outcomes[previous_poll.poll_id] = PollOutcome(
                previous_poll.poll_id, ORDINARY, PollResult.PASSED, state.slot, now_ms, voters, voters, ()
            )
        new_state = replace(state, time_ms=now_ms, polls={poll.poll_id: poll}, outcomes=outcomes)
        cluster.coop.view = structs.replace(view, state=new_state)
        for node in cluster.nodes:
            node.ingest.coop = cluster.coop.view
            for item in node.tx.gossip_items.list_by_topic(b"" if previous_poll is None else previous_poll.poll_id):
                node.tx.gossip_items.delete(item.item_id)
        self._poll = poll

    def run_week(self, week: int, seconds: float, skew_ms: int) -> None:
        """Simulate part of a week: catalog updates, contact details, ballots, restarts and clock skew."""
        cluster = self.cluster
        rng = self.cluster.random
        assert self._poll is not None

        def draw_delay_us() -> int:
            return int(rng.random() * seconds * SECOND)

        skewed_number = rng.randrange(len(cluster.nodes)) if week % UPGRADE_INTERVAL_WEEKS == 1 else -1
        for node in cluster.nodes:
            is_skewed = node.number == skewed_number
            node.skew_ms = rng.choice((-DAY_MS, DAY_MS)) if is_skewed else rng.randint(-skew_ms, skew_ms)
            for _ in range(rng.randint(1, 3)):
                cluster.scheduler.call_later(draw_delay_us(), cluster.publish, node)
            if rng.random() < 0.2:
                contact = {"name": f"Member {node.number}", "endpoints": [], "relays": []}
                cluster.scheduler.call_later(draw_delay_us(), self.publish_statement, node, CONTACT, contact)
            for _ in range(rng.choice((0, 1, 1, 1, 2))):  # some members change their vote
                ballot = {"proposal": self._poll.poll_id, "choice": rng.choice(("yes", "no", "abstain"))}
                cluster.scheduler.call_later(draw_delay_us(), self.publish_statement, node, BALLOT, ballot)
            if node.number % LONG_LIVED_NODE_STRIDE and (week % UPGRADE_INTERVAL_WEEKS == 0 or rng.random() < 0.05):
                cluster.scheduler.call_later(draw_delay_us(), self.restart, node)
        cluster.run_for(seconds)

    def restart(self, node: SimulatedNode) -> None:
        """Stop a node and start it again a few seconds later."""
        if node.is_up:
            self.restarts += 1
            node.crash(resets=True)
            self.cluster.scheduler.call_later(int((1 + 9 * self.cluster.random.random()) * SECOND), node.start)

    def skip_time(self, duration_ms: int) -> None:
        """Advance all wall clocks without running timers."""
        for node in self.cluster.nodes:
            node.skipped_ms += duration_ms


def run_soak(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Run the soak scenario: for each of `weeks` weeks, simulate `minutes` minutes of activity and one poll."""
    cluster = SimulatedCluster(params)
    cluster.start()
    meter = TrafficMeter(cluster)
    workload = SoakWorkload(cluster)
    worst_s = 0.0
    max_items = 0
    violations = []
    sizes = [0] * len(QUARTERS)
    seen_counts = [0] * len(QUARTERS)
    for week in range(1, params.weeks + 1):
        workload.open_poll(week)
        week_start_us = cluster.scheduler.now_us
        workload.run_week(week, params.minutes * 60, params.skew_ms)
        quiet_us = cluster.scheduler.now_us
        for node in cluster.nodes:
            node.skew_ms = 0
            if node.has_future_head():
                cluster.publish(node)
        cluster.run_for(1)
        if not cluster.run_until(
            lambda: all(node.is_up for node in cluster.nodes) and cluster.count_frontiers() == 1, MAX_CONVERGENCE_S
        ):
            violations.append(f"In week {week}, the nodes had not converged a minute after the last item.")
        worst_s = max(worst_s, (cluster.scheduler.now_us - quiet_us) / SECOND)
        max_items = max(max_items, *(len(node.tx.gossip_items.list_unshared_ids()) for node in cluster.nodes))
        cluster.recorder.traces.clear()
        quarter = (week - 1) * len(QUARTERS) // params.weeks
        sizes[quarter] = max(sizes[quarter], *map(measure_node_memory, cluster.nodes[::LONG_LIVED_NODE_STRIDE]))
        seen_counts[quarter] = max(node.writer.seen_count for node in cluster.nodes[::LONG_LIVED_NODE_STRIDE])
        workload.skip_time(WEEK_MS - (cluster.scheduler.now_us - week_start_us) // MS)
    cluster.run_for(20)  # let the last restarted node establish its connections
    limit = 3 * params.nodes  # one head, one contact statement and one ballot per member
    if max_items > limit:
        violations.append(f"A node stores {max_items} items, more than {limit}: some items are never pruned.")
    # Compare with the second quarter, since per-peer state still grows in the first.
    limit = sizes[1] * 3 // 2 + BYTES_PER_SEEN_ITEM * (seen_counts[-1] - seen_counts[1])
    if sizes[-1] > limit:
        violations.append(f"A node uses {sizes[-1]} bytes of memory at the end, more than {limit}.")
    return cluster, {
        "traffic": meter.read(),
        "connections": metrics.collect_connection_metrics(cluster),
        "health": metrics.collect_health_metrics(cluster),
        "bounds": {"fault timed_out": 1.0},
        "scenario_metrics": {
            "weeks": params.weeks,
            "statements": workload.statement_count,
            "restarts": workload.restarts,
            "max_convergence_s": worst_s,
            "max_items_per_node": max_items,
            "node_memory_by_quarter": dict(zip(QUARTERS, sizes, strict=True)),
            "seen_cache_size": seen_counts[-1],
            "failed_checks": violations,
        },
    }


def measure_node_memory(node: SimulatedNode) -> int:
    """Return the bytes used by a node's own objects, excluding those shared by all nodes."""
    pending = [vars(node)]
    seen = {id(node)}
    size = 0
    while pending:
        obj = pending.pop()
        if id(obj) in seen or isinstance(obj, (*_SHARED_TYPES, *_CODE_TYPES, SimulatedNode)):
            continue
        seen.add(id(obj))
        size += sys.getsizeof(obj)
        pending.extend(gc.get_referents(obj))
    return size
