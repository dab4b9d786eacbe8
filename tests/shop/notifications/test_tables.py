"""Order notifications are delivered once per channel, then deleted, and are queried by index."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.node.storage import Database, Transaction, open_database
from coopnode.shop.notifications.tables.notifications import DeliveryChannel, NotificationTable

pytestmark = pytest.mark.quick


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
        notifications = tx.table(NotificationTable)
        notifications.add(b"a", "seller", "order", 5, ALL_CHANNELS)
        notifications.add(b"b", "seller", "comment", 6, frozenset({DeliveryChannel.WEB}))
        notifications.add(b"c", "guest", "comment", 7, frozenset())
        assert [tx.jobs.count(kind=channel, subject_id=b"a") for channel in DeliveryChannel] == [0, 1, 1]
        assert notifications.get_unseen("seller", [b"a", b"c"]) == {b"a": ["order"]}
        assert (notifications.mark_seen(b"a", "seller"), notifications.mark_seen(b"a", "seller")) == (1, 0)
        assert count_rows(tx) == 1
        notifications.delete_before(7)
        assert count_rows(tx) == tx.jobs.count() == 0

    store.write(deliver)
