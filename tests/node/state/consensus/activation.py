"""A co-op that activates rules which one node does not support."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.node.state.context import NodeContext
from coopnode.protocol.governance import versions
from tests.support.members import InMemoryCoop, set_initial_policy
from tests.support.reconvening import NAMES

ACTIVATION = {"kind": "set_parameter", "name": "rules_version", "value": 2}


@pytest.fixture
def outdated(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> set[str]:
    """Found the co-op, and return the names of the nodes with the old software."""
    names = {"emil"}
    commit = NodeContext.commit

    def commit_with_version(context: NodeContext, *args: Any, **options: Any) -> Any:
        monkeypatch.setattr(versions, "SUPPORTED_VERSION", 1 if context.config.name in names else 2)
        return commit(context, *args, **options)

    monkeypatch.setattr(NodeContext, "commit", commit_with_version)
    set_initial_policy(monkeypatch, {"decryption_ms": 20_000, "rules_version": 1})
    net.create_coop(*NAMES[:5])
    return names
