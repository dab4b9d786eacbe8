"""Runs the official MCP, UCP and DFC tools, which .ci/install-interop puts into environments of their own."""

from __future__ import annotations

import asyncio
import json
import shutil
import subprocess
from typing import Any

import pytest

_MCP_CLIENT = """
import asyncio, json, sys
from mcp import Client

async def main():
    async with Client(sys.argv[1]) as client:
        assert sys.argv[2] in [tool.name for tool in (await client.list_tools()).tools]
        result = await client.call_tool(sys.argv[2], json.load(sys.stdin))
        assert not result.is_error, result
        print(json.dumps(result.structured_content))

asyncio.run(main())
"""
_UCP_VALIDATOR = """
import json, pkgutil, sys

for model, value in json.load(sys.stdin):
    pkgutil.resolve_name("ucp_sdk.models.schemas." + model).model_validate_json(json.dumps(value), strict=True)
"""
_DFC_READER = """
import { readFileSync } from "node:fs";
import { Connector } from "@datafoodconsortium/connector";

const catalog = JSON.parse(readFileSync(0, "utf8")), rows = {};
// The connector has a copy of the same context under this URL, and needs no network for it.
catalog["@context"] = "https://www.datafoodconsortium.org/wp-content/plugins/wordpress-context-jsonld/context_1.16.0.jsonld";
for (const product of await new Connector().import(JSON.stringify(catalog))) {
  if (!product.getSemanticType().endsWith("SuppliedProduct")) continue;
  const [item] = await product.getCatalogItems(), [offer] = await item.getOfferers();
  rows[item.getSku()] = [(await offer.getPrice()).getQuantityValue(), item.getStockLimitation()];
}
console.log(JSON.stringify(rows));
"""


async def call_with_mcp_client(site_url: str, tool: str, **arguments: object) -> Any:
    """Return a tool's structured result, as the `mcp` package's client reads it."""
    return json.loads(await _run("interop-python", "-c", _MCP_CLIENT, f"{site_url}/mcp", tool, value=arguments))


async def validate_ucp(*documents: tuple[str, object]) -> None:
    """Assert that `ucp-sdk` accepts each (model, value), with a model such as "profile:BusinessSchema"."""
    await _run("interop-python", "-c", _UCP_VALIDATOR, value=documents)


async def run_mcp_scenario(site_url: str, scenario: str) -> str:
    """Run a scenario of the MCP conformance suite, and return its report."""
    script = "node_modules/.bin/conformance"
    return await _run("interop-node", script, "server", "--url", f"{site_url}/mcp", "--scenario", scenario)


async def read_with_dfc_connector(catalog: object) -> Any:
    """Return [price, stock] by SKU."""
    return json.loads(await _run("interop-node", "--input-type=module", "-e", _DFC_READER, value=catalog))


async def _run(*command: str, value: object = None) -> str:
    if shutil.which(command[0]) is None:
        pytest.skip(f"{command[0]} is not installed; see .ci/install-interop")
    result = await asyncio.to_thread(subprocess.run, command, input=json.dumps(value), capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr
    return str(result.stdout)
