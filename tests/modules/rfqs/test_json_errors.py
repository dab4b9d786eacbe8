"""The commands of the shop and of modules report errors as JSON too."""

from __future__ import annotations

import json
from typing import Any

import pytest

from tests.support.cli_runner import NodeCli


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> NodeCli:
    return NodeCli(tmp_path_factory.mktemp("node")).init_node()


def read_error(node: NodeCli, *args: str, exit_code: int = 1) -> Any:
    result = node.invoke(*args, "--json")
    assert (result.exit_code, result.stdout) == (exit_code, "")
    return json.loads(result.stderr)["error"]


@pytest.mark.parametrize(
    ("args", "code"),
    [(("order", "show", "2027-99999"), "not_found"), (("rfq", "add", "rye", "--budget", "much"), "bad_input")],
)
def test_error_has_a_code_and_the_usual_message(node: NodeCli, args: tuple[str, ...], code: str) -> None:
    assert read_error(node, *args) == {"code": code, "message": node.run_failing(*args).removeprefix("Error: ")}
