"""A reusable spreadsheet conversion process for fuzzing.

A node starts one process per file, which takes a hundred times longer than converting a small one. This worker runs the
same code with tighter limits and is restarted if the kernel kills it. Its time does not count against the parser,
because a node waits for it in a thread.
"""

from __future__ import annotations

import json
import resource
import subprocess
import sys
from functools import cache
from pathlib import Path

from coopnode.protocol.limits import KIB
from coopnode.shop.imports.formats.readers import spreadsheet_worker

MAX_MEMORY_BYTES = 96 * KIB * KIB
MAX_TEXT_BYTES = 16 * KIB
"""A larger valid sheet would exceed the time limit per input."""
_EXIT_UNREADABLE = 1
"""Python's exit status after an uncaught exception."""


def convert_spreadsheet(path: Path, directory: Path) -> int:
    """Replacement for the importer's function that starts a process per spreadsheet."""
    process = _get_worker()
    assert process.stdin is not None
    assert process.stdout is not None
    print(json.dumps([str(path), str(directory)]), file=process.stdin, flush=True)
    if status_line := process.stdout.readline():
        return int(status_line)
    stop_worker()
    assert process.returncode < 0, "the worker exited without being killed by a signal"
    return spreadsheet_worker.WorkerExitCode.TOO_LARGE


def stop_worker() -> None:
    """Stop the worker if it is running."""
    if _get_worker.cache_info().currsize:
        _get_worker().communicate()
    _get_worker.cache_clear()


@cache
def _get_worker() -> subprocess.Popen[str]:
    command = [sys.executable, "-m", __name__]
    root = Path(__file__).parents[2]
    return subprocess.Popen(
        command, cwd=root, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
    )


def _serve() -> None:
    resource.setrlimit(resource.RLIMIT_DATA, (MAX_MEMORY_BYTES, MAX_MEMORY_BYTES))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    for line in sys.stdin:
        used_s = int(sum(resource.getrusage(resource.RUSAGE_SELF)[:2]))
        resource.setrlimit(resource.RLIMIT_CPU, (used_s + 2, resource.RLIM_INFINITY))
        path, directory = map(Path, json.loads(line))
        try:
            status = int(spreadsheet_worker.extract_sheets(path, directory, MAX_TEXT_BYTES))
        except BaseException:  # A panic in the library is not an Exception.
            status = _EXIT_UNREADABLE
        print(status, flush=True)


if __name__ == "__main__":
    _serve()
