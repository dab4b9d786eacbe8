"""Simulate power loss by rebuilding possible disk states from a log of all writes.

An fsync makes earlier writes durable. Any subset of later writes may survive, each possibly torn at sector boundaries.
The same applies to directory entries until their directory is synced.
"""

from __future__ import annotations

import itertools
import json
import os
import random
import shutil
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath

from coopnode.node.storage import Database
from tests.faults import workloads
from tests.faults.crashes import HEAD_MARKER, check_in_subprocess, create_initial_coop, open_recorded_nodes, run_forked
from tests.faults.io_recorder import AcknowledgedStates, RecordedEvent, SyscallRecorder, read_log, run_recorded
from tests.faults.suite import GuaranteeResult, SuiteBudget
from tests.faults.workloads import PublishedHeads

SECTOR = 512
RESTART_EVERY = 40
"""Restart the nodes only after every n-th cut, because that is much slower than checking their files."""
WORKING = "working"
FOUNDING = "founding"
TARGET_CUTS = 5_000


def run(budget: SuiteBudget) -> list[GuaranteeResult]:
    """Simulate as many power cuts as time allows."""
    return [run_power_cuts(budget)]


def run_power_cuts(budget: SuiteBudget, max_cuts: int = 1_000_000, mutation: str = "") -> GuaranteeResult:
    """Simulate up to `max_cuts` power cuts. See `_apply_mutation` for `mutation`."""
    summary = json.loads(
        run_recorded("tests.faults.power_loss", str(budget.seconds), str(budget.seed), str(max_cuts), mutation or "-")
    )
    cuts = summary["cuts"]
    failures = summary["wrong"]
    return GuaranteeResult(
        "a power cut loses no acknowledged data",
        f"0 failures after {TARGET_CUTS:,} cuts or more",
        f"{len(failures)} failures after {cuts} cuts ({summary['starts']} of them followed by a restart)",
        not failures and cuts > 0,
        {"cuts": cuts, "starts": summary["starts"], "broken": len(failures)},
        tuple(failures[:20]),
        cuts / TARGET_CUTS,
    )


@dataclass(slots=True)
class _SimulatedFile:
    """A file's durable content and its unsynced writes."""

    synced: bytearray = field(default_factory=bytearray)
    unsynced: list[RecordedEvent] = field(default_factory=list)

    def sync(self) -> None:
        for event in self.unsynced:
            _apply(self.synced, event)
        self.unsynced.clear()

    def sample_after_crash(self, rng: random.Random) -> bytes:
        """Return one possible content after a power cut."""
        if not self.unsynced:
            return bytes(self.synced)
        content = bytearray(self.synced)
        mode = rng.randrange(4)
        writes = self.unsynced[: rng.randint(0, len(self.unsynced))] if mode < 2 else self.unsynced
        for number, event in enumerate(writes):
            is_last = number == len(writes) - 1
            if (mode == 1 and is_last) or mode == 2:  # Tear the last write, or all of them.
                _apply_torn(content, event, rng)
            elif mode != 3 or rng.random() < 0.5:
                _apply(content, event)
        return bytes(content)


def _apply(content: bytearray, event: RecordedEvent) -> None:
    if event.kind == "t":
        del content[event.offset :]
        content.extend(bytes(event.offset - len(content)))
        return
    content.extend(bytes(max(0, event.offset - len(content))))
    content[event.offset : event.offset + len(event.data)] = event.data


def _apply_torn(content: bytearray, event: RecordedEvent, rng: random.Random) -> None:
    if event.kind == "t":
        return _apply(content, event)
    offset = event.offset
    end = event.offset + len(event.data)
    while offset < end:
        sector_end = min(end, offset - offset % SECTOR + SECTOR)
        if rng.random() < 0.7:
            _apply(
                content,
                RecordedEvent("w", event.path, offset, event.data[offset - event.offset : sector_end - event.offset]),
            )
        offset = sector_end
    return None


DirectoryChanges = dict[str, _SimulatedFile | None]


def _apply_directory_changes(names: dict[str, _SimulatedFile], changed: DirectoryChanges) -> None:
    for path, file in changed.items():
        if file is None:
            names.pop(path, None)
        else:
            names[path] = file


class SimulatedDisk:
    """A directory tree, both as programs see it and as it could be after a power cut."""

    def __init__(self, directory: Path) -> None:
        self._visible = {"./": _SimulatedFile()}  # Directory names end with a slash.
        for path in directory.rglob("*"):
            name = str(path.relative_to(directory))
            if path.is_dir():
                self._visible[f"{name}/"] = _SimulatedFile()
            elif path.is_file() and not name.endswith("-shm"):
                self._visible[name] = _SimulatedFile(bytearray(path.read_bytes()))
        self._durable = dict(self._visible)
        self._unsynced: list[tuple[str, DirectoryChanges]] = []
        """Unsynced directory changes, as (directory, name -> file or None)."""

    def apply(self, event: RecordedEvent) -> None:
        """Apply one event from the log."""
        directory = str(PurePosixPath(event.path).parent)
        as_folder = f"{event.path or '.'}/"
        if event.kind == "r":
            moved = self._visible.pop(event.path)
            self._visible[event.data.decode()] = moved
            self._unsynced.append((directory, {event.data.decode(): moved, event.path: None}))
        elif event.kind == "u":
            if self._visible.pop(event.path, None) is not None:
                self._unsynced.append((directory, {event.path: None}))
        elif event.kind == "d":
            created = self._visible[as_folder] = _SimulatedFile()
            self._unsynced.append((directory, {as_folder: created}))
        elif event.kind == "s" and as_folder in self._visible:
            for parent, names in self._unsynced:
                if f"{parent}/" == as_folder:
                    _apply_directory_changes(self._durable, names)
            self._unsynced = [change for change in self._unsynced if f"{change[0]}/" != as_folder]
        else:
            if event.path not in self._visible:
                created = self._visible[event.path] = _SimulatedFile()
                self._unsynced.append((directory, {event.path: created}))
            if event.kind == "s":
                self._visible[event.path].sync()
            else:
                self._visible[event.path].unsynced.append(event)

    def write_crash_state(self, directory: Path, rng: random.Random) -> None:
        """Write one possible state after a power cut to `directory`."""
        names = dict(self._durable)
        for _, changed in self._unsynced[: rng.randint(0, len(self._unsynced))]:
            _apply_directory_changes(names, changed)
        shutil.rmtree(directory, ignore_errors=True)
        for path, file in names.items():
            folders = [f"{parent}/" for parent in PurePosixPath(path).parents]
            if all(parent in names for parent in folders) and not path.endswith("/"):
                (directory / path).parent.mkdir(parents=True, exist_ok=True)
                (directory / path).write_bytes(file.sample_after_crash(rng))


def sweep(directory: Path, seconds: float, seed: int, max_cuts: int, mutation: str) -> dict[str, object]:
    """Record setup and the workloads, then cut the power at random points until time runs out."""
    recorder = SyscallRecorder()
    rng = random.Random(seed)
    traces = [_record(recorder, directory, name, mutation) for name in (WORKING, FOUNDING)]
    deadline = time.monotonic() + seconds
    cuts = 0
    starts = 0
    failures = []
    for trace in itertools.cycle((*[traces[0]] * 4, traces[1])):
        if cuts >= max_cuts or time.monotonic() > deadline:
            break
        for number, disk, acknowledged, published in trace.sample_points(rng, min(max_cuts - cuts, 100)):
            if time.monotonic() > deadline:
                break
            disk.write_crash_state(directory / "life", rng)
            cuts += 1
            violations = acknowledged.find_violations(directory / "life")
            if trace.name == WORKING and cuts % RESTART_EVERY == 0 and not violations:
                starts += 1
                violations = check_in_subprocess(
                    lambda published=published: workloads.check_after_restart(directory / "life", 2, published),  # type: ignore[misc]
                    directory,
                )
            failures += [f"cut {cuts} after line {number} of {trace.name}: {violation}" for violation in violations]
    return {"cuts": cuts, "starts": starts, "wrong": failures}


@dataclass(frozen=True, slots=True)
class WriteTrace:
    """The recorded writes of some nodes and the directory they started from."""

    name: str
    initial_dir: Path
    events: list[RecordedEvent]

    def sample_points(
        self, rng: random.Random, count: int
    ) -> Iterator[tuple[int, SimulatedDisk, AcknowledgedStates, PublishedHeads]]:
        """Replay the trace once, yielding the state at `count` random events."""
        disk = SimulatedDisk(self.initial_dir)
        acknowledged = AcknowledgedStates()
        published = PublishedHeads()
        stops = sorted(rng.choices(range(len(self.events)), k=count))
        for number, event in enumerate(self.events):
            if event.kind != "m":
                disk.apply(event)
            elif event.path.startswith(HEAD_MARKER):
                published.record(bytes.fromhex(event.path.split()[1]))
            else:
                acknowledged.apply_marker(event.path)
            while stops and stops[0] == number:
                stops.pop(0)
                yield number, disk, acknowledged, published


def _record(recorder: SyscallRecorder, directory: Path, name: str, mutation: str) -> WriteTrace:
    """Run nodes in a forked process and record every write."""
    live_dir = directory / "life"
    initial_dir = directory / f"before {name}"
    log = directory / f"log of {name}"
    shutil.rmtree(live_dir, ignore_errors=True)

    def record_setup() -> None:
        live_dir.mkdir()
        initial_dir.mkdir()
        recorder.start(live_dir, log, with_data=True)
        workloads.create_coop(live_dir)

    def record_workloads() -> None:
        _apply_mutation(mutation)
        market = open_recorded_nodes(recorder, directory)
        shutil.copytree(live_dir, initial_dir)
        recorder.start(live_dir, log, with_data=True)
        for workload in workloads.WORKLOADS.values():
            workload(market)

    if name == WORKING:
        create_initial_coop(live_dir)
    if run_forked(record_workloads if name == WORKING else record_setup, directory):
        raise RuntimeError((directory / "error").read_text())
    return WriteTrace(name, initial_dir, list(read_log(log)))


def _apply_mutation(mutation: str) -> None:
    """Disable a safeguard: "normal" stops waiting for durable commits, and "unsynced" disables os.fsync."""
    if mutation == "normal":
        Database.write = lambda self, function, *args, **kwargs: self.write_unsynced(  # type: ignore[method-assign]
            lambda tx: function(tx, *args, **kwargs)
        )
    elif mutation == "unsynced":
        os.fsync = lambda fd: None


if __name__ == "__main__":
    print(json.dumps(sweep(Path(sys.argv[1]), float(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4]), sys.argv[5])))
