"""Direct message tables: storage, the outbox and deletion."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.storage import Database, StorageError, Transaction, open_database
from coopnode.storage.tables.messages import OutboxEntry

ANNA, BERT = b"a" * 20, b"b" * 20
THREAD = b"t" * 16


@pytest.fixture
def tables(tmp_path: Path) -> Iterator[Transaction]:
    """The writer's tables in autocommit mode."""
    db = open_database(tmp_path / "node.db")
    yield db._writer
    db.close()


def put_message(
    tables: Transaction, number: int, author: bytes = ANNA, at_ms: int = 0, thread_id: bytes = THREAD
) -> bytes:
    message_id = thread_id + author[:15] + bytes([number])
    tables.messages.add(thread_id, author + b"\0", number, message_id, b"%d" % number, b"private", at_ms)
    return message_id


def test_duplicate_message_position_is_rejected(tmp_path: Path) -> None:
    db: Database = open_database(tmp_path / "node.db")
    db.write(lambda tables: put_message(tables, 0))
    with pytest.raises(StorageError):
        db.write(lambda tables: put_message(tables, 0))
    db.close()


def test_thread_can_be_read_as_of_earlier_time(tables: Transaction) -> None:
    for number, at_ms in enumerate((10, 20, 30)):
        put_message(tables, number, at_ms=at_ms)
    count = tables.messages.get_last_seq()
    put_message(tables, 3, at_ms=15)  # Received earlier, lost and now recovered.
    assert tables.messages.list_thread(THREAD) == [b"0", b"1", b"2", b"3"]
    assert tables.messages.list_thread(THREAD, stored_before_ms=21) == [b"0", b"1", b"3"]
    assert tables.messages.list_thread(THREAD, stored_before_ms=21, before_seq=count + 1) == [b"0", b"1"]
    assert tables.messages.get_last_activity_ms(THREAD) == 30


def test_message_stays_in_outbox_until_receipt(tables: Transaction) -> None:
    message_id = put_message(tables, 0)
    tables.messages.enqueue(message_id, BERT, 5)
    tables.messages.enqueue(message_id, BERT, 6)
    (entry,) = tables.messages.list_unacknowledged(THREAD)
    assert (entry.since_ms, entry.attempts, entry.last_error) == (5, 0, "")
    tables.messages.mark_delivered(message_id, BERT, b"receipt")
    assert tables.messages.list_unacknowledged() == []
    assert tables.messages.get_receipt(message_id, BERT) == b"receipt"
    assert tables.messages.get_receipt(message_id, ANNA) is None


def test_postponed_message_is_due_on_time_or_after_clock_reset(tables: Transaction) -> None:
    message_id = put_message(tables, 0)
    tables.messages.enqueue(message_id, BERT, 0)
    tables.messages.reschedule([OutboxEntry(message_id, BERT, None, 0, 1_000, 1, 2, "away")])
    assert tables.messages.list_due_recipients(999, 2_000) == []
    assert tables.messages.list_due_recipients(1_000, 2_000) == [BERT]
    assert [entry.relay_count for entry in tables.messages.list_due(BERT, 100, 900, 10)] == [2]
    assert tables.messages.get_next_due_ms() == 1_000
    assert tables.messages.retry_now(BERT) == 1
    assert tables.messages.list_due_recipients(1, 2_000) == [BERT]


def test_resend_overrides_receipt_and_relay_state(tables: Transaction) -> None:
    message_id = put_message(tables, 0)
    tables.messages.enqueue(message_id, BERT, 0, b"the receipt for it")
    assert tables.messages.list_unacknowledged() == [], "receipts are not listed as pending messages"
    tables.messages.requeue(message_id, BERT, 7)
    (entry,) = tables.messages.list_unacknowledged()
    tables.messages.reschedule([OutboxEntry(message_id, BERT, None, 0, 1_000, 1, 2, "away")])
    tables.messages.requeue(message_id, BERT, 8)
    (entry,) = tables.messages.list_unacknowledged()
    assert (entry.relay_count, entry.next_attempt_ms) == (0, 0)


def test_recovery_returns_only_the_members_threads(tables: Transaction) -> None:
    other_thread = b"u" * 16
    shared_ids = [put_message(tables, 0, BERT, 10), put_message(tables, 0, ANNA, 20), put_message(tables, 1, ANNA, 30)]
    put_message(tables, 0, ANNA, 30, other_thread)
    assert tables.messages.list_ids_with_member(BERT, 0) == shared_ids
    assert tables.messages.list_ids_with_member(BERT, 20) == shared_ids[1:]
    pending_id = put_message(tables, 1, ANNA, 40, other_thread)
    tables.messages.enqueue(pending_id, BERT, 0)
    assert len(tables.messages.list_ids_with_member(BERT, 0)) == 5, "the outbox identifies the recipient"


def test_personal_data_can_be_erased_and_thread_deleted(tables: Transaction) -> None:
    message_id = put_message(tables, 0)
    assert tables.messages.erase_private_parts(THREAD) == 1
    stored = tables.messages.get(message_id)
    assert stored is not None
    assert (stored.data, stored.private) == (b"0", None)
    tables.messages.enqueue(message_id, BERT, 0)
    tables.messages.delete_thread(THREAD)
    assert tables.messages.get(message_id) is None
    assert tables.messages.get_next_due_ms() is None
    assert tables.messages.is_thread_deleted(THREAD)
