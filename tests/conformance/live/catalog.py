"""Download and verify the catalog of the node under test (core.md §8 and §9.5)."""

from __future__ import annotations

from tests.conformance.live.coop import MAX_BYTES
from tests.conformance.live.expectations import InconclusiveError, expect, expect_valid, wait_for
from tests.conformance.live.members import Fields
from tests.conformance.live.node import NodeUnderTest
from tests.conformance.live.session import Session, Wire
from tests.conformance.reference import catalog, encoding

Records = dict[bytes, bytes]
STATE_BODY = encoding.array_of(
    0, 32, encoding.tuple_of(encoding.text_field(1, 32), catalog.COUNT, catalog.COUNT, encoding.binary(32))
)


class _HeadReplacedError(Exception):
    """The catalog changed during the download."""


async def fetch_catalog(node: NodeUnderTest) -> dict[str, Records]:
    """Return the records by collection."""
    await wait_for(lambda: any(head["records"] for head in node.list_heads()), "a head with records", "8.2.1")
    for _ in range(5):
        session = await node.get_session()
        try:
            return await _fetch_collections(session, await node.get_head())
        except _HeadReplacedError:
            await session.is_served()
    raise InconclusiveError("the catalog keeps changing")


async def _request(session: Session, head: Fields, collection: str, prefixes: list[str]) -> Fields:
    sent_head, body, subtrees = await session.request(Wire.TRIE, head["member"], 0, head["root"], collection, prefixes)
    if sent_head not in (None, head["data"]):
        raise _HeadReplacedError
    expect([subtree[0] for subtree in subtrees] == prefixes, "it sent other subtrees than requested", "9.5.3")
    return {"body": body, "subtrees": subtrees}


async def _fetch_collections(session: Session, head: Fields) -> dict[str, Records]:
    body = (await _request(session, head, "", []))["body"]
    expect(encoding.sha256(b"\x04" + body) == head["root"], "the state body does not hash to the head's root", "9.5.2")
    with expect_valid("the state body", "9.5.2"):
        rows = encoding.decode_canonical(body, MAX_BYTES)
        STATE_BODY(rows)
    totals = [sum(row[1] for row in rows), sum(row[2] for row in rows)]
    expect(totals == [head["records"], head["bytes"]], "the state body contradicts the head's totals", "9.5.2")
    collections = {}
    for name, *summary in rows:
        records = collections[name] = await _fetch_subtree(session, head, name, "")
        is_proved = list(catalog.summarize_trie(list(records.items()))) == summary
        expect(is_proved, f"the records of `{name}` have another summary", "4.1.2" if len(records) > 16 else "4.1.1")
    return collections


async def _fetch_subtree(session: Session, head: Fields, collection: str, prefix: str) -> Records:
    ((_, is_chunk, content),) = (await _request(session, head, collection, [prefix]))["subtrees"]
    if is_chunk:
        with expect_valid(f"a chunk of `{collection}`", "9.5.4"):
            catalog.summarize_chunk(content, prefix)
        flat, _ = encoding.decode_lenient(encoding.inflate(content, MAX_BYTES))
        return dict(zip(flat[::2], flat[1::2], strict=True))
    records: Records = {}
    for digit, summary in enumerate(content):
        child = await _fetch_subtree(session, head, collection, f"{prefix}{digit:x}") if summary[0] else {}
        entries = [catalog.encode_entry(key, value) for key, value in child.items()]
        expect(list(catalog.summarize_subtree(entries, len(prefix) + 1)) == summary, "a summary is wrong", "9.5.5")
        records |= child
    expect(len(records) > 16, "a leaf was not sent as a chunk", "9.5.4")
    return records


async def choose_sku(node: NodeUnderTest) -> str:
    """Return the SKU to order: the operator's choice, or else the first with a price."""
    if node.operator.sku:
        return node.operator.sku
    for sku, value in sorted((await fetch_catalog(node)).get("listing", {}).items()):
        with expect_valid("a listing", "8.1.3"):
            if "price_minor" in catalog.parse_record("listing", sku, value):
                return sku.decode()
    raise InconclusiveError("the node has no listing with a price")
