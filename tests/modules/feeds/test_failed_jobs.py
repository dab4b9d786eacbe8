"""Tests for `coopnode job`, which also works while the node is stopped."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.common.i18n import Message
from coopnode.node.runtime.registry import get_job_kind
from coopnode.node.state.isolation import set_aside
from coopnode.node.storage import open_database
from tests.support.cli_runner import NodeCli


@pytest.mark.on_file
def test_failed_job_is_listed_retried_and_discarded(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node()
    with closing(open_database(next(tmp_path.rglob(DataDirectory(tmp_path).database.name)))) as database:
        for key in ("sale 1", "sale 2"):
            database.write(set_aside, get_job_kind("stock_writeback").name, key, Message("Offline."), 1, origin="till")
    assert "Offline." in member.invoke("job", "list").stdout
    assert member.invoke("job", "retry", "1").stdout == "Queued 1 job.\n"
    assert member.run_json("job", "discard", "2") == {"count": 1}
    assert "no such failed job" in member.run_failing("job", "discard", "2")
    assert member.invoke("job", "list").stdout == "No failed jobs.\n"
