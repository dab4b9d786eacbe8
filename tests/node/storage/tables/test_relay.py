"""Tables for relayed envelopes and the node's own messaging keys."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.node.storage import Transaction, open_database
from coopnode.node.storage.tables.relay import MessagingKeyRow

pytestmark = pytest.mark.quick


ANNA = b"a" * 20
BERT = b"b" * 20
CORA = b"c" * 20


@pytest.fixture
def tx(tmp_path: Path) -> Iterator[Transaction]:
    db = open_database(tmp_path / "node.db")
    yield db._writer
    db.close()


def test_envelopes_are_returned_in_arrival_order_until_dropped(tx: Transaction) -> None:
    for number, (recipient, sender) in enumerate(((ANNA, BERT), (ANNA, CORA), (BERT, CORA), (ANNA, BERT))):
        tx.relay.add_envelope(bytes([number]), recipient, sender, bytes([number]) * 10, 100 - number)
    tx.relay.add_envelope(bytes([0]), ANNA, BERT, b"again", 0)
    assert tx.relay.list_envelopes(ANNA, 10) == [b"\3" * 10, b"\1" * 10, b"\0" * 10]
    assert tx.relay.list_envelopes(ANNA, 1) == [b"\3" * 10]
    sizes = (
        tx.relay.get_size_bytes(),
        tx.relay.get_size_bytes(sender=BERT),
        tx.relay.get_size_bytes(member_id=BERT),
    )
    assert sizes == (40, 20, 10)
    tx.relay.delete_envelopes(BERT, [bytes([0])])
    assert tx.relay.has_envelope(bytes([0])), "a member can drop only their own envelopes"
    tx.relay.delete_envelopes(ANNA, [bytes([0]), b"never there"])
    assert not tx.relay.has_envelope(bytes([0]))
    assert tx.relay.delete_before(99) == 2
    assert tx.relay.get_size_bytes() == 10


def test_keys_are_listed_newest_first_until_dropped(tx: Transaction) -> None:
    keys = [MessagingKeyRow(bytes([number]) * 8, b"public", b"sealed", number) for number in range(3)]
    for key in keys:
        tx.relay.add_key(key)
    assert tx.relay.list_keys() == keys[::-1]
    tx.relay.delete_key(keys[1].key_id)
    assert tx.relay.get_key(keys[1].key_id) is None
    assert tx.relay.get_key(keys[2].key_id) == keys[2]
