"""Schema migrations.

Never edit a released migration; append a new one. Function names are recorded in the database and must not change.
"""

from __future__ import annotations

from typing import Any

from coopnode.storage._sqlite_utils import Migrations
from coopnode.storage.initial_schema import INITIAL_SCHEMA_SQL

migrations = Migrations("coopnode")


@migrations()
def m001_first_tables(db: Any) -> None:
    """Create the initial schema."""
    _execute_statements(db, INITIAL_SCHEMA_SQL)


@migrations()
def m002_partial_states(db: Any) -> None:
    """Support partial replicas, which store only the signed summary of a collection."""
    _execute_statements(db, "ALTER TABLE collection ADD COLUMN here INTEGER NOT NULL DEFAULT 1")


@migrations()
def m003_age_of_cursors(db: Any) -> None:
    """Record the local sequence number with each peer cursor, to measure the cursor's age."""
    _execute_statements(db, "ALTER TABLE cursor ADD COLUMN own_seq INTEGER NOT NULL DEFAULT 0")


@migrations()
def m004_archive_of_polls(db: Any) -> None:
    """Add the permanent poll archive."""
    _execute_statements(
        db,
        """
        CREATE TABLE archive (
            poll BLOB NOT NULL, kind TEXT NOT NULL, member_id BLOB NOT NULL, item_id BLOB NOT NULL, data BLOB NOT NULL,
            PRIMARY KEY (poll, item_id)
        ) STRICT;
        CREATE INDEX archive_kind ON archive (poll, kind)
        """,
    )


@migrations()
def m005_terms(db: Any) -> None:
    """Add teller terms for state proofs."""
    _execute_statements(
        db,
        """
        CREATE TABLE term (
            teller_epoch INTEGER PRIMARY KEY, known_epoch INTEGER NOT NULL, size INTEGER NOT NULL,
            tellers BLOB NOT NULL, steps BLOB NOT NULL
        ) STRICT
        """,
    )


@migrations()
def m006_state(db: Any) -> None:
    """Add a snapshot of the co-op state, so that startup need not replay the chain."""
    _execute_statements(
        db, "CREATE TABLE state (one INTEGER PRIMARY KEY CHECK (one = 1), slot INTEGER NOT NULL, lines BLOB NOT NULL)"
    )


@migrations()
def m007_sessions(db: Any) -> None:
    """Add admin sessions and one-time login links."""
    _execute_statements(
        db,
        """
        CREATE TABLE session (
            token_hash BLOB PRIMARY KEY, began_ms INTEGER NOT NULL, seen_ms INTEGER NOT NULL, device TEXT NOT NULL
        ) STRICT;
        CREATE TABLE login_link (token_hash BLOB PRIMARY KEY, ends_ms INTEGER NOT NULL) STRICT
        """,
    )


@migrations()
def m008_feeds(db: Any) -> None:
    """Add import feeds, record ownership and the run log."""
    _execute_statements(
        db,
        """
        CREATE TABLE feed (
            name TEXT PRIMARY KEY, settings TEXT NOT NULL, secret BLOB, paused INTEGER NOT NULL,
            next_ms INTEGER NOT NULL, failures INTEGER NOT NULL, mark TEXT NOT NULL, trouble TEXT NOT NULL,
            question TEXT
        ) STRICT;
        CREATE TABLE feed_record (
            collection TEXT NOT NULL, key BLOB NOT NULL, feed TEXT NOT NULL, PRIMARY KEY (collection, key)
        ) STRICT, WITHOUT ROWID;
        CREATE INDEX feed_record_feed ON feed_record (feed, collection);
        CREATE TABLE feed_run (
            id INTEGER PRIMARY KEY AUTOINCREMENT, feed TEXT NOT NULL, began_ms INTEGER NOT NULL, report TEXT NOT NULL
        ) STRICT;
        CREATE INDEX feed_run_feed ON feed_run (feed, id)
        """,
    )


@migrations()
def m009_ids_elsewhere(db: Any) -> None:
    """Store each listing's ID in its source system, for updating stock there after a sale."""
    _execute_statements(db, "ALTER TABLE feed_record ADD COLUMN remote TEXT NOT NULL DEFAULT ''")


@migrations()
def m010_shopping(db: Any) -> None:
    """Add shopping lists and remembered product choices."""
    _execute_statements(
        db,
        """
        CREATE TABLE shopping_list (
            name TEXT PRIMARY KEY, link TEXT NOT NULL, changed_ms INTEGER NOT NULL
        ) STRICT, WITHOUT ROWID;
        CREATE TABLE shopping_choice (words TEXT PRIMARY KEY, choice TEXT NOT NULL) STRICT, WITHOUT ROWID
        """,
    )


@migrations()
def m011_reorders(db: Any) -> None:
    """Add reorder rules."""
    _execute_statements(
        db, "CREATE TABLE reorder (sku TEXT PRIMARY KEY, point_milli INTEGER NOT NULL, line TEXT NOT NULL) STRICT"
    )


@migrations()
def m012_sales(db: Any) -> None:
    """Add the outbox of sales to report to source systems."""
    _execute_statements(
        db,
        """
        CREATE TABLE feed_sale (
            name TEXT PRIMARY KEY, feed TEXT NOT NULL, remote TEXT NOT NULL, sku TEXT NOT NULL, location TEXT NOT NULL,
            change INTEGER NOT NULL, updated_at_ms INTEGER NOT NULL, next_ms INTEGER NOT NULL, tries INTEGER NOT NULL,
            stands TEXT NOT NULL, settled_ms INTEGER NOT NULL, rest TEXT NOT NULL, trouble TEXT NOT NULL
        ) STRICT;
        CREATE INDEX feed_sale_feed ON feed_sale (feed, stands)
        """,
    )


@migrations()
def m013_letters(db: Any) -> None:
    """Add direct messages, the outbox, receipts, relayed envelopes and messaging keys."""
    _execute_statements(
        db,
        """
        CREATE TABLE letter (
            id INTEGER PRIMARY KEY, thread BLOB NOT NULL, author BLOB NOT NULL, number INTEGER NOT NULL,
            letter_id BLOB NOT NULL, data BLOB NOT NULL, private BLOB, at_ms INTEGER NOT NULL
        ) STRICT;
        CREATE UNIQUE INDEX letter_place ON letter (thread, author, number);
        CREATE UNIQUE INDEX letter_name ON letter (letter_id);
        CREATE INDEX letter_author ON letter (author, thread);
        CREATE TABLE outgoing (
            letter_id BLOB NOT NULL, member_id BLOB NOT NULL, receipt BLOB, since_ms INTEGER NOT NULL,
            next_ms INTEGER NOT NULL, tries INTEGER NOT NULL, relayed INTEGER NOT NULL, trouble TEXT NOT NULL,
            PRIMARY KEY (letter_id, member_id)
        ) STRICT;
        CREATE INDEX outgoing_due ON outgoing (next_ms);
        CREATE INDEX outgoing_member ON outgoing (member_id);
        CREATE TABLE receipt (
            letter_id BLOB NOT NULL, member_id BLOB NOT NULL, data BLOB NOT NULL, PRIMARY KEY (letter_id, member_id)
        ) STRICT, WITHOUT ROWID;
        CREATE INDEX receipt_member ON receipt (member_id);
        CREATE TABLE forgotten (thread BLOB PRIMARY KEY) STRICT, WITHOUT ROWID;
        CREATE TABLE relayed (
            mail_id BLOB PRIMARY KEY, member_id BLOB NOT NULL, sender BLOB NOT NULL, data BLOB NOT NULL,
            came_ms INTEGER NOT NULL
        ) STRICT;
        CREATE INDEX relayed_member ON relayed (member_id);
        CREATE INDEX relayed_sender ON relayed (sender);
        CREATE TABLE mail_key (
            key_id BLOB PRIMARY KEY, public BLOB NOT NULL, secret BLOB NOT NULL, began_ms INTEGER NOT NULL
        ) STRICT
        """,
    )


@migrations()
def m014_trade(db: Any) -> None:
    """Add orders, stock reservations and buyers' price limits."""
    _execute_statements(
        db,
        """
        CREATE TABLE trade (
            thread BLOB NOT NULL, side TEXT NOT NULL, member_id BLOB NOT NULL, status TEXT NOT NULL,
            number TEXT NOT NULL, title TEXT NOT NULL, total_minor INTEGER NOT NULL, currency TEXT NOT NULL,
            waits_for TEXT NOT NULL, began_ms INTEGER NOT NULL, changed_ms INTEGER NOT NULL, cart_id BLOB,
            PRIMARY KEY (thread, side)
        ) STRICT;
        CREATE INDEX trade_changed ON trade (side, changed_ms);
        CREATE INDEX trade_cart ON trade (cart_id);
        CREATE INDEX trade_number ON trade (number);
        CREATE TABLE held (
            thread BLOB NOT NULL, sku TEXT NOT NULL, location TEXT NOT NULL, quantity_milli INTEGER NOT NULL,
            until_ms INTEGER NOT NULL, PRIMARY KEY (thread, sku, location)
        ) STRICT, WITHOUT ROWID;
        CREATE INDEX held_sku ON held (sku, location, until_ms);
        CREATE TABLE undone (
            thread BLOB PRIMARY KEY, since_ms INTEGER NOT NULL, regained INTEGER
        ) STRICT, WITHOUT ROWID;
        CREATE TABLE mandate (
            thread BLOB PRIMARY KEY, cart_id BLOB NOT NULL, agreed_minor INTEGER NOT NULL, currency TEXT NOT NULL,
            way TEXT NOT NULL, private TEXT NOT NULL, fetched_by BLOB
        ) STRICT
        """,
    )


@migrations()
def m015_desk(db: Any) -> None:
    """Add customer names, order notifications and saved replies."""
    _execute_statements(
        db,
        """
        ALTER TABLE trade ADD COLUMN person TEXT NOT NULL DEFAULT '';
        ALTER TABLE trade ADD COLUMN for_guest INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE trade ADD COLUMN heard INTEGER NOT NULL DEFAULT 0;
        CREATE TABLE notice (
            id INTEGER PRIMARY KEY AUTOINCREMENT, thread BLOB NOT NULL, side TEXT NOT NULL, step TEXT NOT NULL,
            at_ms INTEGER NOT NULL, seen INTEGER NOT NULL, posted INTEGER NOT NULL, mailed INTEGER NOT NULL
        ) STRICT;
        CREATE INDEX notice_thread ON notice (thread, side);
        CREATE INDEX notice_to_post ON notice (at_ms) WHERE NOT posted;
        CREATE INDEX notice_to_mail ON notice (at_ms) WHERE NOT mailed;
        CREATE INDEX trade_waits ON trade (side) WHERE waits_for <> '';
        CREATE TABLE guest_link (cart_id BLOB PRIMARY KEY, sealed BLOB NOT NULL) STRICT, WITHOUT ROWID;
        CREATE TABLE reply (name TEXT PRIMARY KEY, text TEXT NOT NULL) STRICT, WITHOUT ROWID
        """,
    )


@migrations()
def m016_turnover(db: Any) -> None:
    """Add this member's sales and purchases for the treasury."""
    _execute_statements(
        db,
        """
        CREATE TABLE turnover (
            sale_id BLOB PRIMARY KEY, thread BLOB NOT NULL, month INTEGER NOT NULL, currency TEXT NOT NULL,
            other BLOB NOT NULL, is_sold INTEGER NOT NULL, net_minor INTEGER NOT NULL, fee_minor INTEGER NOT NULL,
            at_ms INTEGER NOT NULL, told INTEGER NOT NULL
        ) STRICT, WITHOUT ROWID;
        CREATE INDEX turnover_thread ON turnover (thread);
        CREATE INDEX turnover_account ON turnover (month, currency, other);
        CREATE INDEX turnover_untold ON turnover (month) WHERE told = 0
        """,
    )


@migrations()
def m017_storefronts(db: Any) -> None:
    """Add storefront commissions and license requests."""
    _execute_statements(
        db,
        """
        CREATE TABLE commission (
            owner BLOB NOT NULL, thread BLOB NOT NULL, keeper BLOB NOT NULL, storefront TEXT NOT NULL,
            number TEXT NOT NULL, currency TEXT NOT NULL, amount_minor INTEGER NOT NULL, is_due INTEGER NOT NULL,
            at_ms INTEGER NOT NULL, paid_minor INTEGER NOT NULL, PRIMARY KEY (owner, thread)
        ) STRICT, WITHOUT ROWID;
        CREATE TABLE license_wish (
            owner BLOB NOT NULL, keeper BLOB NOT NULL, thread BLOB NOT NULL, storefront TEXT NOT NULL,
            text TEXT NOT NULL, at_ms INTEGER NOT NULL, state TEXT NOT NULL, answer TEXT NOT NULL,
            PRIMARY KEY (owner, keeper)
        ) STRICT, WITHOUT ROWID
        """,
    )


@migrations()
def m018_bills(db: Any) -> None:
    """Record the amount that each sale adds to the monthly statement."""
    _execute_statements(db, "ALTER TABLE turnover ADD COLUMN billed_minor INTEGER NOT NULL DEFAULT 0")


@migrations()
def m019_rooms(db: Any) -> None:
    """Add goal rooms and RFQ responses."""
    _execute_statements(
        db,
        """
        CREATE TABLE room_entry (
            entry_id BLOB PRIMARY KEY, room BLOB NOT NULL, data BLOB NOT NULL, words BLOB, came_ms INTEGER NOT NULL
        ) STRICT;
        CREATE INDEX room_entry_room ON room_entry (room);
        CREATE TABLE room (
            room BLOB NOT NULL, seat INTEGER NOT NULL, title TEXT NOT NULL, role TEXT NOT NULL, state TEXT NOT NULL,
            waits_for TEXT NOT NULL, people INTEGER NOT NULL, due_ms INTEGER NOT NULL, changed_ms INTEGER NOT NULL,
            PRIMARY KEY (room, seat)
        ) STRICT, WITHOUT ROWID;
        CREATE TABLE room_state (
            room BLOB PRIMARY KEY, came_ms INTEGER NOT NULL, put_out INTEGER NOT NULL, undone INTEGER NOT NULL,
            wanted BLOB NOT NULL, asked_ms INTEGER NOT NULL
        ) STRICT, WITHOUT ROWID;
        CREATE TABLE room_handed (
            room BLOB NOT NULL, member_id BLOB NOT NULL, entry_id BLOB NOT NULL,
            PRIMARY KEY (room, member_id, entry_id)
        ) STRICT, WITHOUT ROWID;
        CREATE TABLE room_thread (thread BLOB PRIMARY KEY, taken INTEGER NOT NULL) STRICT, WITHOUT ROWID;
        CREATE TABLE room_guest (
            link_hash BLOB PRIMARY KEY, room BLOB NOT NULL, seat INTEGER NOT NULL, sealed BLOB NOT NULL,
            email TEXT NOT NULL
        ) STRICT, WITHOUT ROWID;
        CREATE TABLE room_order (
            room BLOB NOT NULL, key BLOB NOT NULL, seat INTEGER NOT NULL, thread BLOB NOT NULL, side TEXT NOT NULL,
            status TEXT NOT NULL, PRIMARY KEY (room, key)
        ) STRICT, WITHOUT ROWID;
        CREATE TABLE answer (
            thread BLOB PRIMARY KEY, asker BLOB NOT NULL, answerer BLOB NOT NULL, wanted TEXT NOT NULL,
            kind TEXT NOT NULL, text TEXT NOT NULL, goods TEXT NOT NULL, at_ms INTEGER NOT NULL, room BLOB
        ) STRICT, WITHOUT ROWID
        """,
    )


@migrations()
def m020_treasury(db: Any) -> None:
    """Add the treasury totals of all members, and flag commissions settled through the monthly statement."""
    _execute_statements(
        db,
        """
        CREATE TABLE account (
            member_id BLOB NOT NULL, month INTEGER NOT NULL, currency TEXT NOT NULL, other BLOB NOT NULL,
            sold_minor INTEGER NOT NULL, sold_fee_minor INTEGER NOT NULL, sold_count INTEGER NOT NULL,
            sold_root BLOB NOT NULL, bought_minor INTEGER NOT NULL, bought_fee_minor INTEGER NOT NULL,
            bought_count INTEGER NOT NULL, bought_root BLOB NOT NULL, sold_on_minor INTEGER NOT NULL,
            sold_off_minor INTEGER NOT NULL, bought_on_minor INTEGER NOT NULL, bought_off_minor INTEGER NOT NULL,
            PRIMARY KEY (month, member_id, currency, other)
        ) STRICT, WITHOUT ROWID;
        CREATE INDEX account_member ON account (member_id);
        CREATE TABLE account_of (member_id BLOB PRIMARY KEY, root BLOB NOT NULL) STRICT, WITHOUT ROWID;
        CREATE TABLE account_sum (
            month INTEGER NOT NULL, member_id BLOB NOT NULL, currency TEXT NOT NULL, sold_minor INTEGER NOT NULL,
            bought_minor INTEGER NOT NULL, fee_minor INTEGER NOT NULL, guest_sales_minor INTEGER NOT NULL,
            patronage_sales_minor INTEGER NOT NULL, patronage_purchases_minor INTEGER NOT NULL,
            PRIMARY KEY (month, member_id, currency)
        ) STRICT, WITHOUT ROWID;
        CREATE TABLE account_rift (
            month INTEGER NOT NULL, currency TEXT NOT NULL, seller BLOB NOT NULL, buyer BLOB NOT NULL,
            PRIMARY KEY (month, currency, seller, buyer)
        ) STRICT, WITHOUT ROWID;
        ALTER TABLE commission ADD COLUMN on_bill INTEGER NOT NULL DEFAULT 0
        """,
    )


@migrations()
def m021_readers(db: Any) -> None:
    """Add email confirmation for guests, and its rate limit."""
    _execute_statements(
        db,
        """
        ALTER TABLE guest_link ADD COLUMN hears INTEGER NOT NULL DEFAULT 2;
        CREATE TABLE reader_asked (reader TEXT NOT NULL, at_ms INTEGER NOT NULL, PRIMARY KEY (reader, at_ms))
            STRICT, WITHOUT ROWID
        """,
    )


@migrations()
def m022_room_dates(db: Any) -> None:
    """Add goal room reminders and archived testimonials."""
    _execute_statements(
        db,
        """
        CREATE TABLE room_date (room BLOB, seat INTEGER, at_ms INTEGER NOT NULL, PRIMARY KEY (room, seat)) STRICT;
        CREATE TABLE room_reference (key BLOB PRIMARY KEY, data BLOB NOT NULL, title TEXT NOT NULL) STRICT
        """,
    )


@migrations()
def m023_pools(db: Any) -> None:
    """Add group buy fees.

    Goods bought before this migration may be distributed after it. Related orders are therefore reprocessed and the
    treasury totals are rebuilt, because older versions ignored the group buy fields.
    """
    _execute_statements(
        db,
        """
        ALTER TABLE turnover ADD COLUMN share_fee_minor INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE turnover ADD COLUMN group_buy_fee_minor INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE account ADD COLUMN pool_sold_minor INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE account ADD COLUMN pool_bought_minor INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE account ADD COLUMN pool_goods_minor INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE account_sum ADD COLUMN shares_fee_minor INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE account_sum ADD COLUMN group_buy_fee_minor INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE account_sum ADD COLUMN supplier_fee_minor INTEGER NOT NULL DEFAULT 0;
        INSERT OR IGNORE INTO undone (thread, since_ms) SELECT DISTINCT thread, 0 FROM trade
            WHERE cart_id IS NOT NULL AND thread IN (SELECT thread FROM turnover);
        DELETE FROM account;
        DELETE FROM account_of;
        DELETE FROM account_rift;
        DELETE FROM account_sum
        """,
    )


@migrations()
def m024_askers(db: Any) -> None:
    """Track when the last quote reservation expires, per requester and SKU."""
    _execute_statements(
        db,
        """
        CREATE TABLE kept_for (
            asker BLOB NOT NULL, sku TEXT NOT NULL, until_ms INTEGER NOT NULL, PRIMARY KEY (asker, sku)
        ) STRICT, WITHOUT ROWID
        """,
    )


def _execute_statements(db: Any, statements: str) -> None:
    """Execute statements one by one, because executescript would commit the migration's transaction."""
    for statement in statements.split(";"):
        if statement.strip():
            db.execute(statement)
