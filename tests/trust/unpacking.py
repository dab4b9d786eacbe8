"""One process that unpacks spreadsheet after spreadsheet, where a node starts one for each.

To start it takes a hundred times as long as a small file. It runs what a node's does, within narrower bounds, and is
started anew where the kernel has ended it. Its time is not that of the parser: a node waits for it in a thread.
"""

from __future__ import annotations

import json
import resource
import subprocess
import sys
from functools import cache
from pathlib import Path

from coopnode.connectors import workbook
from protocol.limits import KIB

MEMORY_BYTES = 96 * KIB * KIB
TEXT_BYTES = 16 * KIB
"""An honest sheet of more takes longer than a parser may."""
_UNREADABLE = 1
"""How a program ends that has raised something."""


def write_out(path: Path, folder: Path) -> int:
    """Stand in for `sheets._write_out`."""
    process = _process()
    assert process.stdin is not None
    assert process.stdout is not None
    print(json.dumps([str(path), str(folder)]), file=process.stdin, flush=True)
    if said := process.stdout.readline():
        return int(said)
    end()
    assert process.returncode < 0, "it was not the kernel that has ended it"
    return workbook.Ended.TOO_LARGE


def end() -> None:
    """End the process, if there is one."""
    if _process.cache_info().currsize:
        _process().communicate()
    _process.cache_clear()


@cache
def _process() -> subprocess.Popen[str]:
    command, root = [sys.executable, "-m", __name__], Path(__file__).parents[2]
    return subprocess.Popen(
        command, cwd=root, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
    )


def _serve() -> None:
    resource.setrlimit(resource.RLIMIT_DATA, (MEMORY_BYTES, MEMORY_BYTES))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    for line in sys.stdin:
        used_s = int(sum(resource.getrusage(resource.RUSAGE_SELF)[:2]))
        resource.setrlimit(resource.RLIMIT_CPU, (used_s + 2, resource.RLIM_INFINITY))
        path, folder = map(Path, json.loads(line))
        try:
            ended = int(workbook.write_out(path, folder, TEXT_BYTES))
        except BaseException:  # a panic of the library is no Exception
            ended = _UNREADABLE
        print(ended, flush=True)


if __name__ == "__main__":
    _serve()
