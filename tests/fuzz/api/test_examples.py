"""Run the API examples unmodified against a real node."""

from __future__ import annotations

import asyncio
import shutil
import sys
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node

EXAMPLES_DIR = Path(__file__).resolve().parents[3] / "examples" / "api"
INTERPRETERS = {".sh": "sh", ".py": sys.executable, ".mjs": "node"}


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = LocalCoop(tmp_path)
    (shop,) = coop.create("Anna")
    shop.publish_records(
        [listing_record(f"h{price}", "Claw hammer", price_minor=price, currency="EUR") for price in (900, 700, 800)]
    )
    shop.publish_records([listing_record("s", "Saw")])
    async with running_node(shop) as found:
        yield found
    coop.close()


@pytest.mark.parametrize("example", sorted(EXAMPLES_DIR.iterdir()), ids=lambda path: path.name)
async def test_example_lists_cheapest_first(node: RunningNode, example: Path) -> None:
    required = ("curl",) if example.suffix == ".sh" else (INTERPRETERS[example.suffix],)
    if missing := [name for name in required if shutil.which(name) is None]:
        pytest.skip(f"this example needs {missing[0]}")
    code, output = await run_example(example, "hammer", node.url)
    assert code == 0, output
    assert -1 < output.find("7.00 EUR") < output.find("8.00 EUR") < output.find("9.00 EUR")
    assert "Anna" in output
    assert "Saw" not in output
    code, output = await run_example(example, "a" * 501, node.url)
    assert code != 0
    assert "must be at most 500 characters" in output


async def run_example(example: Path, *arguments: str) -> tuple[int, str]:
    process = await asyncio.create_subprocess_exec(
        *(INTERPRETERS[example.suffix], str(example), *arguments),
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
    )
    output, _ = await process.communicate()
    return process.returncode or 0, output.decode()


def test_examples_are_short() -> None:
    for example in EXAMPLES_DIR.iterdir():
        assert len([line for line in example.read_text("utf-8").splitlines() if line.strip()]) <= 12, example.name
