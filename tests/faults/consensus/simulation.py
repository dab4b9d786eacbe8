"""One simulated run: a fault phase followed by a recovery phase in which all work must be finalized."""

from __future__ import annotations

from dataclasses import dataclass

from tests.faults.consensus.cluster import ConsensusCluster, RunConfig
from tests.faults.consensus.fault_injection import run_fault_phase
from tests.faults.consensus.oracle import InvariantViolationError
from tests.faults.consensus.recovery import run_recovery_phase


@dataclass(frozen=True, slots=True)
class ConsensusRunResult:
    """The result of a run."""

    seed: int
    tellers: int
    byzantine_count: int
    violation: str
    """Description of the violated invariant; empty if there is none."""
    blocks: int
    timely: int
    """Number of ballots that had to count unless superseded by a later one."""
    late: int
    """Number of listed ballots that were too late to count."""
    is_halted: bool
    """Whether too many tellers were restored at once."""
    recovery_ms: int
    """Time from the end of the faults until all members had finalized all work."""


def _check_evidence(cluster: ConsensusCluster) -> None:
    """Check that there is no equivocation evidence against an honest teller.

    With up to three tellers this can happen: two that are restored in turn may both lack the vote of one of them.
    """
    oracle = cluster.oracle
    for member in cluster.members:
        for _, vote in (*member.earlier_evidence, *member.agreement.evidence):
            is_byzantine = oracle.byzantine_mask >> oracle.names.index(vote.teller) & 1
            if not is_byzantine and len(oracle.epochs[member.epoch].tellers) > 3:
                raise InvariantViolationError(
                    f"false accusation: there is evidence against honest {vote.teller.decode()}"
                )


def simulate_run(seed: int, config: RunConfig, trace: list[str] | None = None) -> ConsensusRunResult:
    """Simulate one run. The result and `trace` are determined by the seed and configuration."""
    cluster = ConsensusCluster(seed, config, trace)
    oracle = cluster.oracle
    violation = ""
    recovery_ms: int | None = 0
    try:
        run_fault_phase(cluster)
        if trace is not None:
            oracle.log("fault injection ended")
        recovery_ms = run_recovery_phase(cluster)
        _check_evidence(cluster)
    except InvariantViolationError as error:
        violation = str(error)
        if trace is not None:
            oracle.log(violation)
    return ConsensusRunResult(
        seed,
        len(oracle.epochs[0].tellers),
        oracle.byzantine_mask.bit_count(),
        violation,
        len(oracle.chain) - 1,
        0 if oracle.poll is None else oracle.poll.timely,
        0 if oracle.poll is None else oracle.poll.late,
        recovery_ms is None,
        recovery_ms or 0,
    )
