"""`coopnode stock import` on a full disk."""

from __future__ import annotations

import resource
import signal
from pathlib import Path

import pytest

from tests.support.cli_runner import CSV_HEADER, NodeCli, wait_for_exit


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    member = NodeCli(tmp_path).init_node()
    member.add_products()
    return member


def test_full_disk_is_reported(member: NodeCli) -> None:
    rows = "".join(f"S{number},{'Long title ' * 40},1.00,EUR,1\n" for number in range(8_000))
    path = member.write_file(CSV_HEADER + rows)

    def limit_file_size() -> None:
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)  # Make writes fail as they would on a full disk.
        resource.setrlimit(resource.RLIMIT_FSIZE, (300_000, resource.RLIM_INFINITY))

    code, out, err = wait_for_exit(member.spawn("stock", "import", path, preexec_fn=limit_file_size))
    assert code == 1, out
    assert "Traceback" not in err
    assert "disk" in err
    assert len(err.strip().splitlines()) == 1
    assert member.list_skus() == ["A1", "B2"]
