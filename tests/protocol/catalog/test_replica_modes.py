"""Replica modes and the collections that a node does not store."""

from __future__ import annotations

import pytest

from coopnode.protocol.catalog import replica_modes
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.catalog.trie import SubtreeSummary
from tests.protocol.builders import derive_bytes

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("declared", "expected"),
    [
        (None, ReplicaMode.FULL),
        ("full", ReplicaMode.FULL),
        ("scoped", ReplicaMode.SCOPED),
        ("light", ReplicaMode.LIGHT),
        ("archive", ReplicaMode.LIGHT),
        ("", ReplicaMode.LIGHT),
        ("FULL", ReplicaMode.LIGHT),
    ],
)
def test_replica_mode_defaults_to_full_and_unknown_means_light(declared: str | None, expected: ReplicaMode) -> None:
    assert replica_modes.parse_replica_mode(declared) is expected


def test_unwanted_collections_are_reported_as_remote() -> None:
    state = {"listing": SubtreeSummary(7, 70, derive_bytes("a")), "stock": SubtreeSummary(3, 30, derive_bytes("b"))}
    assert replica_modes.get_skipped_collections(state, replica_modes.accept_all_collections) == {}
    assert replica_modes.get_skipped_collections(state, lambda name, _: name == "stock") == {
        "listing": state["listing"]
    }
    assert replica_modes.get_skipped_collections(state, lambda _, signed: signed.count > 5) == {"stock": state["stock"]}
