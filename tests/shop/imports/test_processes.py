"""`coopnode stock import` with real processes."""

from __future__ import annotations

import signal
import subprocess
from pathlib import Path

import pytest

from tests.support.cli_runner import INVALID_CSV, VALID_CSV, NodeCli, wait_for_exit, wait_until

pytestmark = pytest.mark.e2e


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path).init_node()


def test_stock_commands_use_the_running_node(member: NodeCli) -> None:
    with member.run_node():
        response = member.run_json("stock", "import", member.write_file(VALID_CSV))
        publication = response["publication"]
        assert (response["listing_count"], publication["pending_records"], publication["state"]) == (2, 0, "ready")
        wait_until(lambda: member.run_json("status")["runtime"]["is_searchable"])
        assert [entry["sku"] for entry in member.run_json("search", "bread")["listings"]] == ["A1"]
        assert member.invoke("stock", "set", "A1", "2.5").exit_code == 0
        assert member.run_json("stock", "list")["listings"][0]["quantity"] == "2.5"
        assert "Product 'Q9' is not in your inventory" in member.run_failing("stock", "set", "Q9", "1")
        assert "2 invalid rows" in member.run_failing("stock", "import", member.write_file(INVALID_CSV))
        assert member.list_skus() == ["A1", "B2"]
        assert member.invoke("stock", "import", member.write_file(INVALID_CSV), "--keep-going").exit_code == 0
        assert member.invoke("stock", "remove", "D4").exit_code == 0
        assert member.invoke("profile", "set", "--country", "DE").exit_code == 0
    assert member.list_skus() == ["A1", "B2"]


def test_sigint_prints_no_traceback(member: NodeCli) -> None:
    fifo = member.work_dir / "endless.csv"
    subprocess.run(["mkfifo", str(fifo)], check=True)
    process = member.spawn("stock", "import", str(fifo))
    with fifo.open("w"):  # Blocks until the command opens the FIFO.
        process.send_signal(signal.SIGINT)
        code, _, err = wait_for_exit(process)
    # CPython ends with the signal if it has interrupted generated code, as in a lazy import, even if it was handled.
    assert code in (1, -signal.SIGINT)
    assert "Aborted" in err
    assert "Traceback" not in err
