"""Order notifications are delivered once per channel, then deleted, and are queried by index."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.storage import Database, Transaction, open_database
from coopnode.storage.tables.notifications import DeliveryChannel, NotificationRow

ALL_CHANNELS = frozenset(DeliveryChannel)


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Database]:
    database = open_database(tmp_path / "node.db")
    yield database
    database.close()


def count_rows(tx: Transaction) -> int:
    return int(tx.connection.execute("SELECT count(*) FROM notifications").fetchone()[0])


def test_notification_is_delivered_once_per_channel(store: Database) -> None:
    def deliver(tx: Transaction) -> None:
        notifications = tx.notifications
        notifications.add(b"a", "seller", "order", 5, ALL_CHANNELS)
        notifications.add(b"b", "seller", "comment", 6, frozenset({DeliveryChannel.WEB}))
        notifications.add(b"c", "guest", "comment", 7, frozenset())
        assert (
            notifications.list_undelivered(DeliveryChannel.WEBHOOK, 0)
            == notifications.list_undelivered(DeliveryChannel.EMAIL, 5)
            == [NotificationRow(1, b"a", "seller", "order", 5)]
        )
        assert notifications.list_undelivered(DeliveryChannel.EMAIL, 6) == []
        notifications.mark_delivered(1, DeliveryChannel.WEBHOOK)
        notifications.mark_delivered(1, DeliveryChannel.EMAIL)
        assert (
            notifications.list_undelivered(DeliveryChannel.WEBHOOK, 0)
            == notifications.list_undelivered(DeliveryChannel.EMAIL, 0)
            == []
        )
        assert notifications.get_unseen("seller", [b"a", b"c"]) == {b"a": ["order"]}
        assert (notifications.mark_seen(b"a", "seller"), notifications.mark_seen(b"a", "seller")) == (1, 0)
        assert count_rows(tx) == 1
        notifications.delete_before(7)
        assert count_rows(tx) == 0

    store.write(deliver)


@pytest.mark.parametrize("channel", ["webhook_sent", "email_sent"])
def test_due_notifications_query_uses_index(store: Database, channel: str) -> None:
    """Delivered notifications accumulate if the seller never opens the admin page."""

    def explain_query(tx: Transaction) -> str:
        sql = f"SELECT id FROM notifications WHERE NOT {channel} AND at_ms >= 5 ORDER BY at_ms, id LIMIT 100"
        return str(tx.connection.execute(f"EXPLAIN QUERY PLAN {sql}").fetchall())

    assert "USING" in store.read(explain_query)
    assert "TEMP B-TREE" not in store.read(explain_query)
