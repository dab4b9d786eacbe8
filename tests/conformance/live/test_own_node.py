"""Our node passes the conformance command, which accounts for every requirement of the core."""

from __future__ import annotations

import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from tests.conformance.live.report import WITHOUT_CHECK, Outcome
from tests.conformance.live.runner import CHECKS
from tests.conformance.spec import SPEC_DIR, list_requirements
from tests.e2e.orders import add_stock
from tests.e2e.shop_process import ShopProcess

CHECKED = {number for check in CHECKS for number in check.requirements}


def test_every_requirement_has_either_a_check_or_an_explanation() -> None:
    explained = [number for groups in WITHOUT_CHECK.values() for text in groups.values() for number in text.split()]
    assert sorted([*CHECKED, *explained]) == sorted(list_requirements())
    assert all((SPEC_DIR.parent / "vectors" / name).is_file() for name in WITHOUT_CHECK[Outcome.SEE_VECTORS])
    for path in Path(__file__).parent.rglob("*.py"):
        assert set(re.findall(r'"(\d+\.\d+\.\d+)"', path.read_text("utf-8"))) <= {*CHECKED, *explained}, path


@pytest.mark.e2e
@pytest.mark.timeout(600)
def test_our_node_conforms(tmp_path: Path) -> None:
    shop = ShopProcess.create(tmp_path, "mill")
    cli = shlex.join([sys.executable, "-m", "coopnode", "--home", str(shop.home)])
    command = [sys.executable, "-m", "tests.conformance.live", "--full-node", "--sku", "flour"]
    command += ["--join", f"{cli} coop join $INVITATION", "--vote", f"{cli} vote cast $PROPOSAL $CHOICE"]
    try:
        add_stock(shop.start())
        for number in range(16):
            shop.rpc("stock.add", sku=f"sack-{number}", listing={"title": f"Sack {number}"})
        result = subprocess.run(command, cwd=SPEC_DIR.parents[1], stdout=subprocess.PIPE, text=True, check=False)
    finally:
        shop.kill()
    assert result.returncode == 0, result.stdout
    settled = set(re.findall(r"^§(\S+) +(?:passed|not applicable) ", result.stdout, re.MULTILINE))
    assert settled == CHECKED - {"9.5.5"}, result.stdout  # which takes over a thousand listings
