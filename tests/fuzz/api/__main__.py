"""Long API fuzzing run (`make fuzz-api`). Arguments are passed to `schemathesis run`."""

from __future__ import annotations

import asyncio
import sys
import tempfile
from pathlib import Path

from tests.fuzz.api.runner import fuzz_admin_api, run_schemathesis

for fuzz in (fuzz_admin_api, run_schemathesis):
    with tempfile.TemporaryDirectory() as folder:
        code, report = asyncio.run(fuzz(Path(folder), *(sys.argv[1:] or ("--max-examples", "500"))))
    sys.stdout.write(report)
    if code:
        sys.exit(code)
