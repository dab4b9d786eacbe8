"""Long API fuzzing run (`make fuzz-api`). Arguments are passed to `schemathesis run`."""

from __future__ import annotations

import asyncio
import sys
import tempfile
from pathlib import Path

from tests.fuzz.api.runner import run_schemathesis

with tempfile.TemporaryDirectory() as folder:
    code, report = asyncio.run(run_schemathesis(Path(folder), *(sys.argv[1:] or ("--max-examples", "500"))))
sys.stdout.write(report)
sys.exit(code)
