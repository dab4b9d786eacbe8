"""Does any parser crash, hang or fill the memory, whatever is written to it? `run` tries for as long as it is given.

Never needs anything but what the tests need; with atheris installed (the extra `fuzz`) `guided` finds more.
The thing to understand: the sentence in which a parser refuses names the place that it has come to. So a case that ends
in a new sentence has come to a new place: it is kept, changed further, and stands in tests/trust/corpus afterwards.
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

from protocol.errors import LocalError
from tests.trust import unpacking
from tests.trust.mutating import Mutator, Quick
from tests.trust.parsers import PROTOCOL, Case, Parser, as_if_signed, in_bytes, in_hex
from tests.trust.parts import Allowance, Figure
from tests.trust.readers import READERS, tidy
from tests.trust.stocks import STOCKS

PARSERS = {one.name: one for one in (*PROTOCOL, *READERS, *STOCKS)}
CORPUS = Path(__file__).with_name("corpus")
WANTED = 1_000_000
SLOW_S = 0.1
HUNG_S = 20
MOST_MEMORY = 128 * 1024 * 1024
"""What one process may take beyond what it has when it begins: a message of 2 MB, its value, and what is made of it."""
_KEPT_BYTES = 3_000
_SEED_BYTES = 30_000
_MOST_ENDINGS = 2_000
"""A parser that has more repeats in its sentences what it was given."""
_DETAILS = re.compile(r"'[^']*'|\"[^\"]*\"|\d+|[^\x20-\x7e]+")


class Hung(BaseException):
    """A parser did not come to an end. No parser may catch it."""


@dataclass(frozen=True, slots=True)
class Fault:
    """What must not happen, and the case that shows it."""

    what: str
    case: str


@dataclass(slots=True)
class Tried:
    """What was seen of one parser."""

    name: str
    inputs: int = 0
    seconds: float = 0
    """Of the processor."""
    slowest_s: float = 0
    memory: int = 0
    faults: dict[str, Fault] = field(default_factory=dict)
    kept: dict[str, str] = field(default_factory=dict)
    """Where it ended -> the shortest case that ends there."""


def run(allowance: Allowance) -> list[Figure]:
    """Try all parsers, two at a time; each gets the same share."""
    workers = min(2, os.cpu_count() or 1)
    share = max(0.2, allowance.seconds * workers / len(PARSERS))
    with ThreadPoolExecutor(workers) as pool:
        return figures(list(pool.map(lambda name: _apart(name, share, allowance.seed), PARSERS)))


def _apart(name: str, seconds: float, seed: int) -> Tried:
    """Attack a parser in a process of its own: so its memory is its own, and it may die."""
    context = get_context("forkserver")
    context.set_forkserver_preload([__name__])
    here, there = context.Pipe(duplex=False)
    attacker = context.Process(target=_attack_and_tell, args=(there, name, seconds, seed))
    attacker.start()
    there.close()
    try:
        if here.poll(20 * seconds + 300):
            found: Tried = here.recv()
            return found
        return Tried(name, faults={"hung": Fault("comes to no end", f"seed {seed}")})
    except EOFError:
        return Tried(name, faults={"died": Fault("its process died", f"seed {seed}")})
    finally:
        attacker.kill()
        attacker.join()


def _attack_and_tell(told: Connection, name: str, seconds: float, seed: int) -> None:
    told.send(attack(name, seconds, seed))


def figures(found: Sequence[Tried]) -> list[Figure]:
    """Say how the promises were held."""
    faults = [f"{one.name}: {fault.what} {fault.case}" for one in found for fault in one.faults.values()]
    least, most = min(found, key=lambda one: one.inputs), max(found, key=lambda one: one.inputs)
    total, seconds = sum(one.inputs for one in found), sum(one.seconds for one in found)
    slowest, largest = max(found, key=lambda one: one.slowest_s), max(found, key=lambda one: one.memory)
    counted = (
        f"{total:,} inputs to {len(found)} parsers, {total / max(seconds, 0.001):,.0f} a second of processor time; "
        f"fewest {least.inputs:,} ({least.name}), most {most.inputs:,} ({most.name})"
    )
    return [
        Figure(
            "no parser fails on what strangers write",
            f"no crash and no hang above {SLOW_S * 1000:.0f} ms in {WANTED:,} inputs a parser",
            f"{len(faults)} faults in {counted}; the slowest took {slowest.slowest_s * 1000:.0f} ms ({slowest.name})",
            not faults,
            {one.name: one.inputs for one in found},
            tuple(faults),
            least.inputs / WANTED,
        ),
        Figure(
            "nor does it fill the memory",
            f"{MOST_MEMORY >> 20} MB more than at the beginning",
            f"{largest.memory >> 20} MB ({largest.name})",
            largest.memory <= MOST_MEMORY,
            {one.name: one.memory for one in found},
        ),
    ]


def attack(name: str, seconds: float, seed: int, most_inputs: int = 2**62) -> Tried:
    """Write changed examples to one parser for so long, processor time."""
    parser, random, tried = PARSERS[name], Quick(f"{seed} {name}"), Tried(name)
    with as_if_signed(), _no_end(tried):
        pool = [*parser.seeds(), *kept(name)]
        for case in pool:
            attempt(parser, case, tried)
        pool = [case for case in pool if _size(case) <= _SEED_BYTES]
        # Else what has swollen once is changed for ever, and takes the time of a hundred others.
        most_bytes = 2 * max(map(_size, pool))
        mutator = Mutator(random, [part for case in pool for part in parts_of(case)], parser.most)
        gc.collect()
        gc.freeze()
        began, before = time.process_time(), _memory()
        while tried.inputs < most_inputs and (tried.inputs % 16 or time.process_time() - began < seconds):
            case = mutator.case(random.choice(pool), parser.fields)
            if attempt(parser, case, tried) and _size(case) <= most_bytes:
                pool.append(case)
        tried.seconds = time.process_time() - began
        tried.memory = _memory() - before
    tidy()
    unpacking.end()
    return tried


def kept(name: str) -> list[Case]:
    """Return the cases that are kept of a parser."""
    path = CORPUS / f"{file_of(name)}.jsonl"
    return [in_bytes(json.loads(line)) for line in path.read_text().splitlines()] if path.exists() else []


def keep(found: Sequence[Tried], most_bytes: int = 12_000) -> None:
    """Write what was new into the corpus: the shortest first, up to so many bytes a parser."""
    CORPUS.mkdir(exist_ok=True)
    for one in found:
        lines, left = set(map(written, kept(one.name))), most_bytes
        for line in sorted(
            {*lines, *filter(None, one.kept.values()), *(fault.case for fault in one.faults.values())}, key=len
        ):
            left -= len(line) + 1
            if left < 0:
                lines.discard(line)
            else:
                lines.add(line)
        (CORPUS / f"{file_of(one.name)}.jsonl").write_text("".join(f"{line}\n" for line in sorted(lines)))


def attempt(parser: Parser, case: Case, tried: Tried) -> bool:
    """Read a case; return whether it ended where none has ended before."""
    tried.inputs += 1
    began = time.perf_counter()  # costs a tenth of asking for processor time, and is never less
    ended = _read(parser, case)
    took = time.perf_counter() - began
    if took > tried.slowest_s:  # it may have been another program, or the garbage collector
        took = min(_time(parser, case) for _ in range(3 if took > SLOW_S else 1))
        if took > SLOW_S:
            tried.faults.setdefault("slow", Fault(f"took {took * 1000:.0f} ms", written(case)))
        tried.slowest_s = max(tried.slowest_s, took)
    if isinstance(ended, Fault):
        tried.faults.setdefault(ended.what.split("\n")[0], ended)
        return False
    if ended in tried.kept or len(tried.kept) >= _MOST_ENDINGS:
        return False
    text = written(case)
    tried.kept[ended] = text if len(text) < _KEPT_BYTES else ""
    return True


def _read(parser: Parser, case: Case) -> str | Fault:
    try:
        found = parser.read(case)
    except parser.refusals as refused:
        return _ending(type(refused).__name__, str(refused))
    except (Exception, Hung) as error:
        frames = traceback.extract_tb(error.__traceback__)
        # Wrong use is a LocalError: then whoever has called is to blame.
        blamed = frames[-2 if isinstance(error, LocalError) else -1]
        if "/tests/" in blamed.filename and not isinstance(error, Hung):
            return f"{type(error).__name__} in {blamed.name}"  # whoever asks, not the one who answers
        places = " < ".join(f"{Path(one.filename).name}:{one.lineno}" for one in frames[:-5:-1])
        return Fault(f"{type(error).__name__} at {places}: {str(error)[:200]}", written(case))
    return _DETAILS.sub("…", found)[:300] if isinstance(found, str) else "read"


@lru_cache(maxsize=10_000)
def _ending(kind: str, sentence: str) -> str:
    """Return what all refusals at one place have in common."""
    return f"{kind}: {_DETAILS.sub('…', sentence)[:120]}"


def _time(parser: Parser, case: Case) -> float:
    began = time.process_time()
    _read(parser, case)
    return time.process_time() - began


def written(case: Case) -> str:
    """Return a case as the corpus has it."""
    return json.dumps(in_hex(case), separators=(",", ":"))


def parts_of(value: Any) -> Iterator[bytes]:
    """Return all bytes in a case."""
    if isinstance(value, bytes):
        yield value
    elif isinstance(value, (list, dict)):
        for one in value.values() if isinstance(value, dict) else value:
            yield from parts_of(one)


def _size(case: Case) -> int:
    return sum(map(len, parts_of(case)))


def file_of(name: str) -> str:
    """Return what the file with the cases of a parser is called, without its ending."""
    return re.sub(r"\W+", "-", name)


def _memory() -> int:
    """Return the most that this process has ever had."""
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024


@contextmanager
def _no_end(tried: Tried) -> Iterator[None]:
    """Raise Hung in what has the processor for `HUNG_S` and comes to no end."""
    last = -1

    def ring(_number: int, _frame: FrameType | None) -> None:
        nonlocal last
        if tried.inputs == last:
            raise Hung(f"no end after {HUNG_S} s")
        last = tried.inputs

    before = signal.signal(signal.SIGPROF, ring)
    signal.setitimer(signal.ITIMER_PROF, HUNG_S / 2, HUNG_S / 2)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(signal.SIGPROF, before)
