"""Office records: content, such as guides and brands, that elected officeholders publish for the co-op.

Each record has a subject, such as one particular brand. Records with the same subject are versions of one item.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any

from coopnode.common.errors import InvalidInputError
from coopnode.node.governance import offices
from coopnode.node.governance.countersignatures import OfficeRecords
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import office_records
from coopnode.protocol.catalog.office_records import OfficeRecord
from coopnode.protocol.errors import ProtocolError


def holds_office(tx: Transaction, context: NodeContext, office: str) -> bool:
    """Return whether this member currently holds an elected office, such as that of an editor."""
    terms = offices.get_terms(tx, context.require_coop(), office)
    return offices.is_office_holder(terms, context.member_id, context.env.now_ms())


def load_office_records(
    tx: Transaction, context: NodeContext, office: str, collections: Iterable[str]
) -> dict[str, tuple[OfficeRecord, ...]]:
    """Return the valid records of an elected office, grouped by subject (such as a brand), newest first."""
    terms = offices.get_terms(tx, context.require_coop(), office)
    source = OfficeRecords(tx, context, office, terms)
    selected = frozenset(collections)
    rows = (
        (author, *row) for author in terms for row in source.get_valid_records(author).values() if row[0] in selected
    )
    return office_records.group_valid_records(_parse_records(rows), terms, context.env.now_ms())


def publish_office_records(
    tx: Transaction, context: NodeContext, rows: Iterable[tuple[str, str, dict[str, Any]]], after_ms: int
) -> None:
    """Publish records, such as guides or brands, as an elected officeholder.

    Each row is (collection, subject, value) and is timestamped later than `after_ms`. The caller checks authorization.
    Raises InvalidInputError for an invalid value.
    """
    at_ms = max(context.env.now_ms(), after_ms + 1)  # the previous author's clock may be ahead of ours
    entries = list(rows)
    try:
        for collection, _, value in entries:
            office_records.check_office_record(collection, value)
    except ProtocolError as error:
        raise InvalidInputError(
            "This cannot be published: {detail}.", detail=error.detail, code=error.reason.value
        ) from error
    own_records.publish_records(
        tx,
        context,
        [(name, office_records.make_office_record_key(subject, at_ms), value) for name, subject, value in entries],
    )


def _parse_records(rows: Iterable[tuple[bytes, str, bytes, bytes]]) -> Iterator[OfficeRecord]:
    for author, collection, key, value in rows:
        with suppress(ProtocolError):  # an invalid record counts as absent
            yield office_records.decode_office_record(author, collection, key, value)
