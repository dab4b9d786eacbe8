"""Tests for errors of commands called with `--json`."""

from __future__ import annotations

import errno
import json
import os
from typing import Any
from unittest.mock import Mock

import pytest

from tests.support.cli_runner import NodeCli


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> NodeCli:
    return NodeCli(tmp_path_factory.mktemp("node")).init_node()


def read_error(node: NodeCli, *args: str, exit_code: int = 1) -> Any:
    result = node.invoke(*args, "--json")
    assert (result.exit_code, result.stdout) == (exit_code, "")
    return json.loads(result.stderr)["error"]


def test_running_node_reports_the_same_error(node: NodeCli) -> None:
    offline = read_error(node, "stock", "remove", "A1")
    with node.run_node():
        assert read_error(node, "stock", "remove", "A1") == offline


@pytest.mark.parametrize("args", [("stock", "set", "A"), ("stock", "list", "--x"), ("frobnicate",), ("--x", "status")])
def test_usage_error_keeps_exit_code_2(node: NodeCli, args: tuple[str, ...]) -> None:
    assert read_error(node, *args, exit_code=2)["code"] == "usage"


@pytest.mark.parametrize(("number", "code"), [(errno.EIO, "system"), (errno.ENOSPC, "no_space")])
def test_system_error_has_a_code(node: NodeCli, monkeypatch: pytest.MonkeyPatch, number: int, code: str) -> None:
    monkeypatch.setattr("coopnode.node.cli.context.connect", Mock(side_effect=OSError(number, os.strerror(number))))
    assert read_error(node, "stock", "list")["code"] == code


def test_json_after_double_dash_is_an_argument(node: NodeCli) -> None:
    assert node.run_failing("stock", "remove", "--", "--json").startswith("Error: ")


def test_error_after_an_unanswered_prompt_has_its_own_line(node: NodeCli) -> None:
    result = node.invoke("key", "recovery-sheet", "sheet.html", "--json")
    assert json.loads(result.stderr.splitlines()[-1])["error"]["code"] == "aborted"
