"""The participants of a run: honest members, the adversary and the oracle, all driven by one seed."""

from __future__ import annotations

from dataclasses import dataclass, field
from random import Random

from coopnode.protocol.governance.simplex import max_faulty
from tests.faults.consensus.adversary import ConsensusAdversary
from tests.faults.consensus.member import HonestMember, MemberRules
from tests.faults.consensus.oracle import ConsensusOracle, WorkKind
from tests.faults.consensus.polls import PollOracle

TELLER_COUNTS = (1, 2, 3, 4, 4, 4, 4, 4, 5, 6, 7, 7, 10, 13)
MAX_CLOCK_SKEW_MS = 30_000
"""Maximum error of the wall clock that timestamps blocks."""


@dataclass(frozen=True, slots=True)
class RunConfig:
    """Parameters of a run. Fields that are None are chosen at random."""

    tellers: int | None = None
    byzantine_count: int | None = None
    """By default at most the tolerated number, and usually exactly that."""
    rules: MemberRules = field(default_factory=MemberRules)
    restore_rate: float = 0.15
    """Fraction of runs in which tellers are restored from backups."""
    teller_change_rate: float = 0.3
    """Fraction of runs in which the set of tellers changes."""
    poll_rate: float = 1.0
    """Fraction of runs that include a poll."""
    is_split: bool = False
    """Split the honest members into two partitions that the adversary both supports (its best strategy)."""


class ConsensusCluster:
    """All participants of one run."""

    def __init__(self, seed: int, config: RunConfig, trace: list[str] | None) -> None:
        self.config = config
        self.rng = rng = Random(seed)
        count = config.tellers or rng.choice(TELLER_COUNTS)
        most = max_faulty(count)
        self.has_changes = rng.random() < config.teller_change_rate
        self.has_restores = rng.random() < config.restore_rate
        byzantine_count = most if rng.random() < 0.7 else rng.randint(0, most)
        if config.byzantine_count is not None:
            byzantine_count = config.byzantine_count
        self.numbers = list(range(count + (rng.randrange(3) if self.has_changes else 0)))
        tellers = rng.sample(self.numbers, count)
        byzantine_mask = sum(1 << number for number in tellers[:byzantine_count])
        rng.shuffle(tellers)
        self.oracle = oracle = ConsensusOracle(len(self.numbers), tuple(tellers), byzantine_mask, trace)
        if rng.random() < config.poll_rate:
            log = None if trace is None else oracle.log
            oracle.poll = PollOracle(rng, config.rules.counting, log)
            oracle.poll_work = oracle.create_work(WorkKind.POLL).bit
        self.members = [
            HonestMember(number, oracle, config.rules) for number in self.numbers if not byzantine_mask >> number & 1
        ]
        self.sides = [0] * len(self.numbers)
        for index, member in enumerate(self.members):
            member.work_items = oracle.poll_work
            member.clock_skew_ms = int((2 * rng.random() - 1) * MAX_CLOCK_SKEW_MS)
            self.sides[member.number] = index % 2 if config.is_split else 0
        max_proposals = 20 if rng.random() < 0.02 else 3
        self.adversary = ConsensusAdversary(oracle, rng, max_proposals, self.sides) if byzantine_count else None

    def step_member(self, member: HonestMember) -> None:
        """Let a member act and the adversary echo its votes. Raises InvariantViolationError."""
        votes = member.step()
        if votes and self.adversary is not None:
            self.adversary.echo_votes(votes)

    def step_poll(self, member: HonestMember) -> bool:
        """Deliver a new ballot to `member` or close its poll. Return whether anything changed."""
        poll = self.oracle.poll
        random = self.rng.random
        assert poll is not None
        assert member.ballot_box is not None
        if random() < 0.3:
            return member.ballot_box.close()
        return member.ballot_box.receive(poll.vote(poll.voters[random() < 0.3]))

    def add_work(self) -> None:
        """Give one or two members a new work item."""
        rng = self.rng
        for _ in range(1 + (rng.random() < 0.3)):
            member = self.members[int(rng.random() * len(self.members))]
            if self.has_changes and rng.random() < 0.2:
                work = self.oracle.create_work(WorkKind.TELLERS, self._pick_next_tellers())
            else:
                work = self.oracle.create_work(WorkKind.ACTION)
            member.work_items |= work.bit

    def _pick_next_tellers(self) -> tuple[int, ...]:
        """Return a random set of tellers with no more Byzantine ones than it tolerates."""
        rng = self.rng
        minimum = min(2, len(self.numbers))  # a sole teller cannot recover its votes after a restore
        while True:
            tellers = rng.sample(self.numbers, rng.randint(minimum, len(self.numbers)))
            if sum(self.oracle.byzantine_mask >> number & 1 for number in tellers) <= max_faulty(len(tellers)):
                return tuple(tellers)
