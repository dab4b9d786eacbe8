"""A node loads a feature only when it is used. Other tests fork nodes from a process that has loaded them all."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path
from urllib.request import urlopen

import pytest

from tests.support.cli_runner import NodeCli

pytestmark = pytest.mark.e2e

DEFERRED_MODULES = (
    *("jinja2", "sqlite_utils", "segno", "stdnum", "aiosmtplib", "opening_hours", "prometheus_client"),
    *("coopnode.shop.orders.handlers", "coopnode.modules.goal_rooms.service", "coopnode.modules.feeds.scheduler"),
    *(
        "coopnode.shop.site.admin.dashboard",
        "coopnode.shop.products.pages.catalog",
        "coopnode.node.server.control_operations",
    ),
    *(
        "coopnode.shop.notifications.scheduler",
        "coopnode.node.runtime.liveness.report",
        "coopnode.shop.treasury.totals",
    ),
)
SCRIPT = """
import sys, threading
from coopnode.node.cli import main

def report():
    for _ in sys.stdin:
        print("loaded", *list(sys.modules), flush=True)

threading.Thread(target=report, daemon=True).start()
main()
"""


def test_features_are_loaded_by_their_first_request(tmp_path: Path) -> None:
    cli = NodeCli(tmp_path)
    cli.run_json("init", "--port", "0", "--port-mapping", "off")
    cli.run_json("coop", "create", "Valley")
    command = [sys.executable, "-c", SCRIPT, "--home", str(cli.home), "run"]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, text=True) as node:
        assert node.stdout is not None
        output = node.stdout

        def list_modules_after(url: str) -> set[str]:
            with urlopen(url, timeout=60) as response:
                assert response.status == 200
            print(file=node.stdin, flush=True)
            return set(next(line for line in output if line.startswith("loaded ")).split())

        try:
            url = next(match[0] for line in output if (match := re.search(r"http://127\.0\.0\.1:\d+", line)))
            assert list_modules_after(f"{url}/api/v1/products?q=flour").intersection(DEFERRED_MODULES) == set()
            loaded = list_modules_after(f"{url}/")
            assert ("jinja2" in loaded, "coopnode.shop.site.admin.dashboard" in loaded) == (True, False)
            for path in ("/robots.txt", "/?q=flour", "/cart", "/members", "/login"):
                assert [
                    name for name in list_modules_after(url + path) if re.match(r"coopnode\.modules\.\w+\.", name)
                ] == []
        finally:
            node.terminate()
