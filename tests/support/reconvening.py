"""Reconvene a co-op that has lost its tellers."""

from __future__ import annotations

from coopnode.node.governance.members.rpc_schemas import CallToReconvene
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc

NAMES = ("anna", "bert", "cora", "dora", "emil", "fine", "gina", "hans", "ines", "jack")
MAJORITY_WAIT_S = 10


def call_reconvene(net: InMemoryCoop, *names: str) -> None:
    for name in names:
        net.run_operation(name, rpc(CallToReconvene))
