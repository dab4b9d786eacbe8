"""Mutation fuzzer that checks every parser for crashes, hangs and excessive memory use.

Needs only the test dependencies. With atheris (the `fuzz` extra), `guided` adds coverage guidance.

Error messages stand in for coverage: an input that produces a new message has reached new code, so it is kept for
further mutation and can be saved to the corpus.
"""

from __future__ import annotations

import gc
import json
import os
import re
import resource
import signal
import time
import traceback
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import lru_cache
from multiprocessing import get_context
from multiprocessing.connection import Connection
from pathlib import Path
from types import FrameType
from typing import Any

from coopnode.protocol.errors import InternalError
from tests.faults.suite import GuaranteeResult, SuiteBudget
from tests.fuzz import spreadsheet_worker
from tests.fuzz.import_targets import IMPORT_TARGETS
from tests.fuzz.input_targets import INPUT_TARGETS, remove_scratch_files
from tests.fuzz.mutators import CaseMutator, FastRandom
from tests.fuzz.protocol_targets import (
    PROTOCOL_TARGETS,
    FuzzCase,
    FuzzTarget,
    accept_all_signatures,
    decode_hex,
    encode_hex,
)

FUZZ_TARGETS = {target.name: target for target in (*PROTOCOL_TARGETS, *INPUT_TARGETS, *IMPORT_TARGETS)}
CORPUS = Path(__file__).with_name("corpus")
TARGET_INPUTS = 1_000_000
SLOW_S = 0.1
HUNG_S = 20
MAX_MEMORY_BYTES = 128 * 1024 * 1024
"""Allowed memory growth per process: enough for a 2 MB message, its decoded value and derived data."""
_MAX_CORPUS_CASE_BYTES = 3_000
_MAX_SEED_BYTES = 30_000
_MAX_OUTCOMES = 2_000
"""A parser with more distinct outcomes is echoing its input in its messages."""
_VARIABLE_TEXT = re.compile(r"'[^']*'|\"[^\"]*\"|\d+|[^\x20-\x7e]+")


class ParserHangError(BaseException):
    """A parser did not terminate. Derives from BaseException so that parsers do not catch it."""


@dataclass(frozen=True, slots=True)
class FuzzFailure:
    """A failure and the input that triggers it."""

    description: str
    case: str


@dataclass(slots=True)
class FuzzStats:
    """Fuzzing results for one target."""

    name: str
    inputs: int = 0
    seconds: float = 0
    """CPU time."""
    slowest_s: float = 0
    memory: int = 0
    failures: dict[str, FuzzFailure] = field(default_factory=dict)
    cases_by_outcome: dict[str, str] = field(default_factory=dict)
    """The first input found for each distinct outcome."""


def run(budget: SuiteBudget) -> list[GuaranteeResult]:
    """Fuzz all targets, two at a time, each for an equal share of the budget."""
    workers = min(2, os.cpu_count() or 1)
    share = max(0.2, budget.seconds * workers / len(FUZZ_TARGETS))
    with ThreadPoolExecutor(workers) as pool:
        return summarize(list(pool.map(lambda name: _fuzz_in_subprocess(name, share, budget.seed), FUZZ_TARGETS)))


def _fuzz_in_subprocess(name: str, seconds: float, seed: int) -> FuzzStats:
    """Fuzz one target in its own process, to isolate its memory use and any crash."""
    context = get_context("forkserver")
    context.set_forkserver_preload([__name__])
    receiver, sender = context.Pipe(duplex=False)
    process = context.Process(target=_fuzz_and_send, args=(sender, name, seconds, seed))
    process.start()
    sender.close()
    try:
        if receiver.poll(20 * seconds + 300):
            stats: FuzzStats = receiver.recv()
            return stats
        return FuzzStats(name, failures={"hung": FuzzFailure("did not terminate", f"seed {seed}")})
    except EOFError:
        return FuzzStats(name, failures={"died": FuzzFailure("the process died", f"seed {seed}")})
    finally:
        process.kill()
        process.join()


def _fuzz_and_send(sender: Connection, name: str, seconds: float, seed: int) -> None:
    sender.send(fuzz_target(name, seconds, seed))


def summarize(all_stats: Sequence[FuzzStats]) -> list[GuaranteeResult]:
    """Convert fuzzing statistics into report entries."""
    failures = [
        f"{stats.name}: {failure.description} {failure.case}"
        for stats in all_stats
        for failure in stats.failures.values()
    ]
    fewest = min(all_stats, key=lambda stats: stats.inputs)
    busiest = max(all_stats, key=lambda stats: stats.inputs)
    total = sum(stats.inputs for stats in all_stats)
    seconds = sum(stats.seconds for stats in all_stats)
    slowest = max(all_stats, key=lambda stats: stats.slowest_s)
    largest = max(all_stats, key=lambda stats: stats.memory)
    summary = (
        f"{total:,} inputs to {len(all_stats)} parsers, {total / max(seconds, 0.001):,.0f} per CPU second; "
        f"fewest {fewest.inputs:,} ({fewest.name}), most {busiest.inputs:,} ({busiest.name})"
    )
    return [
        GuaranteeResult(
            "no parser fails on untrusted input",
            f"no crash and no input slower than {SLOW_S * 1000:.0f} ms in {TARGET_INPUTS:,} inputs per parser",
            f"{len(failures)} failures in {summary}; the slowest took {slowest.slowest_s * 1000:.0f} ms "
            f"({slowest.name})",
            not failures,
            {stats.name: stats.inputs for stats in all_stats},
            tuple(failures),
            fewest.inputs / TARGET_INPUTS,
        ),
        GuaranteeResult(
            "no parser exhausts memory",
            f"at most {MAX_MEMORY_BYTES >> 20} MB of growth",
            f"{largest.memory >> 20} MB ({largest.name})",
            largest.memory <= MAX_MEMORY_BYTES,
            {stats.name: stats.memory for stats in all_stats},
        ),
    ]


def fuzz_target(name: str, seconds: float, seed: int, max_inputs: int = 2**62) -> FuzzStats:
    """Feed mutated inputs to one target for `seconds` of CPU time."""
    target = FUZZ_TARGETS[name]
    rng = FastRandom(f"{seed} {name}")
    stats = FuzzStats(name)
    with accept_all_signatures(), _hang_watchdog(stats):
        pool = [*target.seeds(), *load_corpus(name)]
        for case in pool:
            run_case(target, case, stats)
        pool = [case for case in pool if _case_size(case) <= _MAX_SEED_BYTES]
        # Otherwise one bloated input is mutated indefinitely and takes the time of a hundred others.
        max_bytes = 2 * max(map(_case_size, pool))
        mutator = CaseMutator(rng, [part for case in pool for part in iter_byte_strings(case)], target.max_bytes)
        gc.collect()
        gc.freeze()
        started = time.process_time()
        before = _get_peak_memory()
        while stats.inputs < max_inputs and (stats.inputs % 16 or time.process_time() - started < seconds):
            case = mutator.mutate_case(rng.choice(pool), target.fields)
            if run_case(target, case, stats) and _case_size(case) <= max_bytes:
                pool.append(case)
        stats.seconds = time.process_time() - started
        stats.memory = _get_peak_memory() - before
    remove_scratch_files()
    spreadsheet_worker.stop_worker()
    return stats


def load_corpus(name: str) -> list[FuzzCase]:
    """Return the saved corpus of a target."""
    path = CORPUS / f"{get_corpus_stem(name)}.jsonl"
    return [decode_hex(json.loads(line)) for line in path.read_text().splitlines()] if path.exists() else []


def save_corpus(all_stats: Sequence[FuzzStats], max_bytes: int = 12_000) -> None:
    """Add new cases to the corpus, shortest first, up to `max_bytes` per target."""
    CORPUS.mkdir(exist_ok=True)
    for stats in all_stats:
        lines = set(map(serialize_case, load_corpus(stats.name)))
        remaining = max_bytes
        for line in sorted(
            {
                *lines,
                *filter(None, stats.cases_by_outcome.values()),
                *(failure.case for failure in stats.failures.values()),
            },
            key=len,
        ):
            remaining -= len(line) + 1
            if remaining < 0:
                lines.discard(line)
            else:
                lines.add(line)
        (CORPUS / f"{get_corpus_stem(stats.name)}.jsonl").write_text("".join(f"{line}\n" for line in sorted(lines)))


def run_case(target: FuzzTarget, case: FuzzCase, stats: FuzzStats) -> bool:
    """Run one case and return whether it produced a new outcome."""
    stats.inputs += 1
    started = time.perf_counter()  # Ten times cheaper than reading CPU time, and an upper bound on it.
    outcome = _get_outcome(target, case)
    elapsed_s = time.perf_counter() - started
    if (
        elapsed_s > stats.slowest_s
    ):  # Measure again: another process or the garbage collector may have caused the delay.
        elapsed_s = min(_measure_cpu_time(target, case) for _ in range(3 if elapsed_s > SLOW_S else 1))
        if elapsed_s > SLOW_S:
            stats.failures.setdefault("slow", FuzzFailure(f"took {elapsed_s * 1000:.0f} ms", serialize_case(case)))
        stats.slowest_s = max(stats.slowest_s, elapsed_s)
    if isinstance(outcome, FuzzFailure):
        stats.failures.setdefault(outcome.description.split("\n")[0], outcome)
        return False
    if outcome in stats.cases_by_outcome or len(stats.cases_by_outcome) >= _MAX_OUTCOMES:
        return False
    text = serialize_case(case)
    stats.cases_by_outcome[outcome] = text if len(text) < _MAX_CORPUS_CASE_BYTES else ""
    return True


def _get_outcome(target: FuzzTarget, case: FuzzCase) -> str | FuzzFailure:
    try:
        result = target.parse(case)
    except target.expected_errors as rejection:
        return _normalize_rejection(type(rejection).__name__, str(rejection))
    except (Exception, ParserHangError) as error:
        frames = traceback.extract_tb(error.__traceback__)
        # InternalError signals misuse, so blame the caller.
        blamed = frames[-2 if isinstance(error, InternalError) else -1]
        if "/tests/" in blamed.filename and not isinstance(error, ParserHangError):
            return f"{type(error).__name__} in {blamed.name}"  # Raised by the harness, not by the parser.
        locations = " < ".join(f"{Path(frame.filename).name}:{frame.lineno}" for frame in frames[:-5:-1])
        return FuzzFailure(f"{type(error).__name__} at {locations}: {str(error)[:200]}", serialize_case(case))
    return _VARIABLE_TEXT.sub("…", result)[:300] if isinstance(result, str) else "read"


@lru_cache(maxsize=10_000)
def _normalize_rejection(kind: str, message: str) -> str:
    """Strip variable text from an error message, so that errors from the same place compare equal."""
    return f"{kind}: {_VARIABLE_TEXT.sub('…', message)[:120]}"


def _measure_cpu_time(target: FuzzTarget, case: FuzzCase) -> float:
    started = time.process_time()
    _get_outcome(target, case)
    return time.process_time() - started


def serialize_case(case: FuzzCase) -> str:
    """Return a case as a corpus line."""
    return json.dumps(encode_hex(case), separators=(",", ":"))


def iter_byte_strings(value: Any) -> Iterator[bytes]:
    """Yield every byte string in a case."""
    if isinstance(value, bytes):
        yield value
    elif isinstance(value, (list, dict)):
        for item in value.values() if isinstance(value, dict) else value:
            yield from iter_byte_strings(item)


def _case_size(case: FuzzCase) -> int:
    return sum(map(len, iter_byte_strings(case)))


def get_corpus_stem(name: str) -> str:
    """Return the stem of a target's corpus file name."""
    return re.sub(r"\W+", "-", name)


def _get_peak_memory() -> int:
    """Return the peak resident memory of this process in bytes."""
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024


@contextmanager
def _hang_watchdog(stats: FuzzStats) -> Iterator[None]:
    """Raise ParserHangError if one input uses about `HUNG_S` of CPU time."""
    last = -1

    def on_timer(_number: int, _frame: FrameType | None) -> None:
        nonlocal last
        if stats.inputs == last:
            raise ParserHangError(f"still running after {HUNG_S} s")
        last = stats.inputs

    previous_handler = signal.signal(signal.SIGPROF, on_timer)
    signal.setitimer(signal.ITIMER_PROF, HUNG_S / 2, HUNG_S / 2)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(signal.SIGPROF, previous_handler)
