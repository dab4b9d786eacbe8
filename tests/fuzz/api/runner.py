"""Fuzz the API with valid and invalid requests that Schemathesis derives from the OpenAPI schema.

The node runs in this process and Schemathesis in a subprocess.
"""

from __future__ import annotations

import asyncio
import sys
from dataclasses import replace
from pathlib import Path
from string import Template

from tests.modules.admin_api.api_shop import serve_shop
from tests.support.members import InMemoryCoop
from tests.support.order_environment import create_environment
from tests.support.populated_coop import populated_coop

SEED = 7
EXCLUDED_OPERATIONS = ("changes",)
"""An endless stream."""
CONFIG_FILE = Path(__file__).with_name("schemathesis.toml")
ADMIN_CONFIG_FILE = Path(__file__).with_name("schemathesis_admin.toml")


async def run_schemathesis(directory: Path, *options: str) -> tuple[int, str]:
    """Fuzz the public API of a populated node and return the Schemathesis exit code and report."""
    net = InMemoryCoop(directory)
    excluded = [argument for name in EXCLUDED_OPERATIONS for argument in ("--exclude-operation-id", name)]
    try:
        async with populated_coop(net) as scene:
            return await _run(directory, scene.node.url, CONFIG_FILE, "--exclude-tag", "admin", *excluded, *options)
    finally:
        net.close()


async def fuzz_admin_api(directory: Path, *options: str) -> tuple[int, str]:
    """Like `run_schemathesis`, for the admin API of a shop with orders in several states."""
    market = create_environment(directory, auto_accept=False)
    try:
        context = market.net["anna"].context
        context.config = replace(context.config, api_requests_per_minute=0)
        waiting = market.buy()
        accepted = market.buy()
        shipped = market.buy()
        market.send_event("anna", accepted, "accept")
        for action in ("accept", "shipment", "invoice"):
            market.send_event("anna", shipped, action)
        config_file = directory / "schemathesis.toml"
        template = Template(ADMIN_CONFIG_FILE.read_text("utf-8"))
        config_file.write_text(template.substitute(waiting=waiting, accepted=accepted, shipped=shipped), "utf-8")
        async with serve_shop(market) as shop:
            authorization = f"Authorization: Bearer {shop.token}"
            return await _run(
                directory, shop.server.url, config_file, "--include-tag", "admin", "-H", authorization, *options
            )
    finally:
        market.net.close()


async def _run(directory: Path, url: str, config_file: Path, *options: str) -> tuple[int, str]:
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "schemathesis.cli", "--config-file", str(config_file)),
        *("run", f"{url}/api/v1/openapi.json", "--seed", str(SEED), "--generation-database", "none", *options),
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        cwd=directory,
    )
    try:
        output, _ = await process.communicate()
    finally:
        if process.returncode is None:  # Otherwise its open pipes would fail a later test after a timeout.
            process.kill()
            await process.communicate()
    return process.returncode or 0, output.decode()
