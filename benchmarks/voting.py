"""Measure the cost of a poll from proposal to final tally, at a teller and at a non-teller.

Both are real nodes without networking (ingest, database and consensus). The other tellers are simulated.
"""

from __future__ import annotations

import tempfile
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from benchmarks.chain_builder import ChainBuilder, OfflineNode, batched
from coopnode.node.storage.post_commit import PostCommit
from coopnode.protocol.governance import ballot_timeliness, statements
from coopnode.protocol.governance.blocks import parse_block
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.statements import ACCEPT, BALLOT, BALLOT_LIST, BLOCK, FINAL, SignedStatement
from coopnode.protocol.p2p.items import ItemKind

BATCH_SIZE = 100
"""Number of ballots that arrive together and are stored in one transaction."""
TELLER = "teller"
NON_TELLER = "non-teller"
RECEIVING = "receiving"
CLOSING = "closing"
BALLOTS = "ballots"
BALLOT_LISTS = "ballot lists"
CONSENSUS = "blocks and consensus votes"


@dataclass(slots=True)
class PollCost:
    """The accumulated cost of a poll."""

    size: Counter[str] = field(default_factory=Counter)
    """Bytes that every node receives, by statement kind."""
    seconds: defaultdict[tuple[str, str], float] = field(default_factory=lambda: defaultdict(float))
    """CPU time by node and phase."""


class PollSimulation:
    """One poll, with two nodes that receive all of its messages."""

    def __init__(self, base: Path, members: int) -> None:
        self.builder = builder = ChainBuilder(members, {"poll_extension_ms": 0})
        builder.admit_all()
        ids = [identity.member_id for identity in builder.identities]
        self.cost = PollCost()
        self.nodes: dict[str, OfflineNode] = {}
        # Tellers are the lowest IDs. The second proposes the first block; the last member is not a teller.
        self.teller_id = ids[1]
        for name, member in ((TELLER, 1), (NON_TELLER, members - 1)):
            self.nodes[name] = builder.open_node(base / name.replace(" ", "-"), member)

    def close(self) -> None:
        """Close the nodes."""
        for node in self.nodes.values():
            node.close()

    # Message delivery

    def deliver(self, incoming: Iterable[SignedStatement], phase: str, recipients: Iterable[str] | None = None) -> None:
        """Deliver statements in batches and forward the nodes' responses."""
        for batch in batched(incoming, BATCH_SIZE):
            items = [(ItemKind.STATEMENT, statement.signed.to_bytes()) for statement in batch]
            for statement in batch:
                self.cost.size[_classify_statement(statement)] += len(statement.signed.to_bytes())
            for name in recipients or tuple(self.nodes):
                context = self.nodes[name].context
                self.run_timed(name, phase, lambda node=context, items=items: node.commit(node.ingest_items, items)[1])  # type: ignore[misc]

    def run_due_work(self, phase: str) -> None:
        """Let both nodes do any work that is due."""
        for name, node in self.nodes.items():
            self.run_timed(name, phase, lambda context=node.context: context.commit(context.process_pending)[1])  # type: ignore[misc]

    def run_timed(self, name: str, phase: str, action: Callable[[], PostCommit]) -> None:
        """Time an action on one node and forward the statements that it publishes."""
        started = time.process_time()
        post_commit = action()
        self.cost.seconds[name, phase] += time.process_time() - started
        published = [
            statements.decode_statement(item.data) for item in post_commit.own_items if item.kind is ItemKind.STATEMENT
        ]
        if published:
            self.deliver(published, phase, [other for other in self.nodes if other != name])
            self.simulate_other_tellers(published, phase)

    # Simulated tellers

    def simulate_other_tellers(self, published: list[SignedStatement], phase: str) -> None:
        """Send the other tellers' responses to the measured teller's statements."""
        state = self.builder.coop.state
        others = [teller for teller in state.tellers if teller != self.teller_id]
        lists = [statement for statement in published if statement.kind == BALLOT_LIST]
        if lists:
            ballot_list = ballot_timeliness.assemble_ballot_lists(lists, [self.teller_id])[self.teller_id]
            poll_fields = {"poll": lists[0].fields["poll"], "count_index": lists[0].fields["count_index"]}
            parts = ballot_timeliness.encode_list_parts(ballot_list.ids, [ballot_list], **poll_fields)
            self.deliver(
                [self.builder.sign_statement(teller, BALLOT_LIST, **part) for teller in others for part in parts], phase
            )
        for block in (statement for statement in published if statement.kind == BLOCK):
            position: dict[str, Any] = {name: block.fields[name] for name in ("teller_epoch", "slot")}
            for kind in (ACCEPT, FINAL):
                votes = [
                    self.builder.sign_statement(teller, kind, **position, block=parse_block(block).block_id)
                    for teller in others
                ]
                self.deliver(votes[: quorum_size(len(state.tellers)) - 1], phase)

    # Poll

    def run(self) -> None:
        """Open a poll, cast all ballots, close it and finalize the tally."""
        builder = self.builder
        proposal = builder.sign_proposal()
        self.deliver([proposal], "proposing")
        builder.coop = self.nodes[TELLER].context.require_coop()
        poll = builder.coop.state.polls[proposal.statement_id]
        while builder.coop.state.get_leader(builder.coop.state.slot + 1) != self.teller_id:
            certificate = builder.append_block([])  # Add empty blocks until the measured teller is the leader again.
            for node in self.nodes.values():
                node.context.write(node.context.import_blocks, [certificate], [])
        builder.now_ms = poll.opens_at_ms
        choices = ("yes", "no", "yes")
        ballots = [
            builder.sign_statement(identity.member_id, BALLOT, proposal=poll.poll_id, choice=choices[number % 3])
            for number, identity in enumerate(builder.identities)
        ]
        self.deliver(ballots, RECEIVING)
        builder.now_ms = poll.closes_at_ms + 60_000
        self.run_due_work(CLOSING)
        for name, node in self.nodes.items():
            outcome = node.context.require_state().outcomes[poll.poll_id]
            assert outcome.voters == len(builder.identities), name


def _classify_statement(statement: SignedStatement) -> str:
    match statement.kind:
        case "ballot":
            return BALLOTS
        case "ballot_list" | "exhibit":
            return BALLOT_LISTS
        case _:
            return CONSENSUS


def measure_poll(members: int) -> PollCost:
    """Run a poll with full turnout and return its cost."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as base:
        simulation = PollSimulation(Path(base), members)
        try:
            simulation.run()
        finally:
            simulation.close()
    return simulation.cost
