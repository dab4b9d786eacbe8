"""Start `coopnode demo` as a process."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path


def start_demo(directory: Path, *args: str) -> subprocess.Popen[str]:
    command = [sys.executable, "-u", "-m", "coopnode", "demo", "--dir", str(directory), *args]
    pipe = subprocess.PIPE
    return subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True)
