"""Checks of the node's catalog (core.md §4, §8 and §9.5)."""

from __future__ import annotations

import os

from tests.conformance.live.catalog import fetch_catalog
from tests.conformance.live.checks import Phase, check
from tests.conformance.live.expectations import InconclusiveError, ViolationError, expect, expect_valid
from tests.conformance.live.members import DAY_MS, now_ms
from tests.conformance.live.node import NodeUnderTest
from tests.conformance.live.session import Wire
from tests.conformance.reference.catalog import check_collection, parse_head, parse_record
from tests.conformance.reference.encoding import RejectionError


@check("4.1.1", "9.5.2", "9.5.3", "9.5.4")
async def download(node: NodeUnderTest) -> None:
    """Serves its state body and chunks, which hash to its head."""
    await fetch_catalog(node)


async def _require_collection(node: NodeUnderTest, larger_than: int) -> None:
    if all(len(records) <= larger_than for records in (await fetch_catalog(node)).values()):
        raise InconclusiveError(f"the node needs more than {larger_than} listings for this")


@check("4.1.2")
async def branches(node: NodeUnderTest) -> None:
    """A collection of more than 16 records has the right hash."""
    await _require_collection(node, 16)


@check("9.5.5")
async def summaries(node: NodeUnderTest) -> None:
    """Serves a collection of more than 1024 records by its children's summaries."""
    await _require_collection(node, 1024)


@check("8.1.1", "8.1.2", "8.1.3")
async def records(node: NodeUnderTest) -> None:
    """Its own records have valid keys and values."""
    for collection, values in (await fetch_catalog(node)).items():
        with expect_valid(f"the name `{collection}`", "8.1.1"):
            check_collection(collection)
        for key, value in values.items():
            try:
                parse_record(collection, key, value)
            except RejectionError as error:
                requirement = "8.1.2" if error.reason == "record_key" else "8.1.3"
                raise ViolationError(f"the {collection} {key!r} is invalid ({error.reason})", requirement) from error


@check("8.2.1", "8.2.2", "8.2.3", "8.2.4", phase=Phase.REVIEW)
async def heads(node: NodeUnderTest) -> None:
    """Its own heads are valid and have distinct revs, the latest of which is a recent time in microseconds."""
    signed_ms = (await node.get_head())["rev"] // 1000
    expect(signed_ms > now_ms() - DAY_MS, "its rev is not the time in microseconds", "8.2.1")
    expect(signed_ms <= now_ms() + 300_000, "its rev is in the future", "8.2.4")
    versions = [(head["epoch"], head["rev"]) for head in node.list_heads()]
    expect(len(set(versions)) == len(versions), "two heads have one version", "8.2.3")


@check("9.5.1")
async def unknown_root(node: NodeUnderTest) -> None:
    """Answers a request for an unknown state root with only its head."""
    await node.get_head()
    session = await node.get_session()
    head, body, subtrees = await session.request(Wire.TRIE, node.id, 0, os.urandom(32), "listing", [""])
    expect(not body and not subtrees, "it sent records for a state root that it does not hold")
    expect(head and parse_head(head)["member"] == node.id, "it did not send its head")
