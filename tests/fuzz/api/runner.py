"""Fuzz the API with valid and invalid requests that Schemathesis derives from the OpenAPI schema.

The node runs in this process and Schemathesis in a subprocess.
"""

from __future__ import annotations

import asyncio
import sys
from pathlib import Path

from tests.support.members import InMemoryCoop
from tests.unit.web.populated_coop import populated_coop

SEED = 7
EXCLUDED_OPERATIONS = ("changes",)
"""An endless stream."""
CONFIG_FILE = Path(__file__).with_name("schemathesis.toml")


async def run_schemathesis(directory: Path, *options: str) -> tuple[int, str]:
    """Fuzz a populated node and return the Schemathesis exit code and report."""
    net = InMemoryCoop(directory)
    try:
        async with populated_coop(net) as scene:
            process = await asyncio.create_subprocess_exec(
                *(sys.executable, "-m", "schemathesis.cli", "--config-file", str(CONFIG_FILE)),
                *("run", f"{scene.node.url}/api/v1/openapi.json"),
                *("--seed", str(SEED), "--generation-database", "none", *options),
                *(argument for name in EXCLUDED_OPERATIONS for argument in ("--exclude-operation-id", name)),
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.STDOUT,
                cwd=directory,
            )
            output, _ = await process.communicate()
            return process.returncode or 0, output.decode()
    finally:
        net.close()
