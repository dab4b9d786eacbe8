"""Direct message tables: storage, the outbox and deletion."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.node.storage import Database, RejectedValueError, Transaction, open_database
from coopnode.node.storage.tables.messages import OutboxEntry

ANNA = b"a" * 20
BERT = b"b" * 20
THREAD = b"t" * 16


@pytest.fixture
def tx(tmp_path: Path) -> Iterator[Transaction]:
    """The writer's tables in autocommit mode."""
    db = open_database(tmp_path / "node.db")
    yield db._writer
    db.close()


def put_message(tx: Transaction, number: int, author: bytes = ANNA, at_ms: int = 0, thread_id: bytes = THREAD) -> bytes:
    message_id = thread_id + author[:15] + bytes([number])
    tx.messages.add(thread_id, author + b"\0", number, message_id, b"%d" % number, b"private", at_ms)
    return message_id


def test_duplicate_message_position_is_rejected(tmp_path: Path) -> None:
    db: Database = open_database(tmp_path / "node.db")
    db.write(lambda tx: put_message(tx, 0))
    with pytest.raises(RejectedValueError):
        db.write(lambda tx: put_message(tx, 0))
    db.close()


def test_recovered_message_keeps_its_time(tx: Transaction) -> None:
    for number, at_ms in enumerate((10, 20, 30)):
        put_message(tx, number, at_ms=at_ms)
    count = tx.messages.get_last_seq()
    recovered_id = put_message(tx, 3, at_ms=15)  # Received earlier, lost and now recovered.
    assert tx.messages.list_thread(THREAD) == [b"0", b"1", b"2", b"3"]
    assert sorted(tx.messages.get_times_ms(THREAD).values()) == [10, 15, 20, 30]
    assert tx.messages.get_times_ms(THREAD, count + 1) == {recovered_id: 15}
    assert tx.messages.get_last_activity_ms(THREAD) == 30


def test_message_stays_in_outbox_until_receipt(tx: Transaction) -> None:
    message_id = put_message(tx, 0)
    tx.messages.enqueue(message_id, BERT, 5)
    tx.messages.enqueue(message_id, BERT, 6)
    (entry,) = tx.messages.list_unacknowledged(THREAD)
    assert (entry.since_ms, entry.attempts, entry.last_error) == (5, 0, "")
    tx.messages.mark_delivered(message_id, BERT, b"receipt")
    assert tx.messages.list_unacknowledged() == []
    assert tx.messages.get_receipt(message_id, BERT) == b"receipt"
    assert tx.messages.get_receipt(message_id, ANNA) is None


def test_postponed_message_is_due_on_time_or_after_clock_reset(tx: Transaction) -> None:
    message_id = put_message(tx, 0)
    tx.messages.enqueue(message_id, BERT, 0)
    tx.messages.reschedule([OutboxEntry(message_id, BERT, None, 0, 1_000, 1, 2, "away")])
    assert tx.messages.list_due_recipients(999, 2_000) == []
    assert tx.messages.list_due_recipients(1_000, 2_000) == [BERT]
    assert [entry.relay_count for entry in tx.messages.list_due(BERT, 100, 900, 10)] == [2]
    assert tx.messages.get_next_due_ms() == 1_000
    assert tx.messages.retry_now(BERT) == 1
    assert tx.messages.list_due_recipients(1, 2_000) == [BERT]


def test_resend_overrides_receipt_and_relay_state(tx: Transaction) -> None:
    message_id = put_message(tx, 0)
    tx.messages.enqueue(message_id, BERT, 0, b"the receipt for it")
    assert tx.messages.list_unacknowledged() == [], "receipts are not listed as pending messages"
    tx.messages.requeue(message_id, BERT, 7)
    (entry,) = tx.messages.list_unacknowledged()
    tx.messages.reschedule([OutboxEntry(message_id, BERT, None, 0, 1_000, 1, 2, "away")])
    tx.messages.requeue(message_id, BERT, 8)
    (entry,) = tx.messages.list_unacknowledged()
    assert (entry.relay_count, entry.next_attempt_ms) == (0, 0)


def test_recovery_returns_only_the_members_threads(tx: Transaction) -> None:
    other_thread = b"u" * 16
    shared_ids = [put_message(tx, 0, BERT, 10), put_message(tx, 0, ANNA, 20), put_message(tx, 1, ANNA, 30)]
    put_message(tx, 0, ANNA, 30, other_thread)
    assert tx.messages.list_ids_with_member(BERT, 0) == shared_ids
    assert tx.messages.list_ids_with_member(BERT, 20) == shared_ids[1:]
    pending_id = put_message(tx, 1, ANNA, 40, other_thread)
    tx.messages.enqueue(pending_id, BERT, 0)
    assert len(tx.messages.list_ids_with_member(BERT, 0)) == 5, "the outbox identifies the recipient"


def test_personal_data_can_be_erased_and_thread_deleted(tx: Transaction) -> None:
    message_id = put_message(tx, 0)
    assert tx.messages.erase_private_parts(THREAD) == 1
    stored = tx.messages.get(message_id)
    assert stored is not None
    assert (stored.data, stored.private) == (b"0", None)
    tx.messages.enqueue(message_id, BERT, 0)
    tx.messages.delete_thread(THREAD)
    assert tx.messages.get(message_id) is None
    assert tx.messages.get_next_due_ms() is None
    assert tx.messages.is_thread_deleted(THREAD)
