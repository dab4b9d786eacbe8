"""Select the donor shown as sponsor on shop pages, if the members have enabled sponsorship.

Sponsors rotate daily, each appearing once per round. A round's order is seeded by the ID of the last consensus block
before the round began, so anyone can verify it and the treasurer cannot rig it. See protocol/spec/treasury.md.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass

from coopnode.catalog.queries import CatalogReader
from coopnode.core.context import NodeContext
from coopnode.core.local_coop_state import CoopMembership
from coopnode.protocol.governance import blocks, parameters
from coopnode.protocol.treasury.journal import JournalEntryKind
from coopnode.protocol.treasury.sales import DAY_MS
from coopnode.storage import Transaction
from coopnode.treasury import reports
from coopnode.treasury.reports import PostedEntry

SPONSOR_PARAMETER = "show_sponsors"
"""The name of the co-op setting, decided by vote, that enables the display of sponsors."""


@dataclass(frozen=True, slots=True)
class FeaturedSponsor:
    """A donor to the co-op who asked to be named on shop pages."""

    name: str
    url: str
    """The sponsor's website, or empty."""


def get_current_sponsor(tx: Transaction, context: NodeContext, catalog: CatalogReader) -> FeaturedSponsor | None:
    """Return the donor to name on shop pages today, or None if sponsorship is disabled or there is no donor."""
    membership = context.membership
    if membership is None or parameters.get_choice_parameter(membership.roster.policy, SPONSOR_PARAMETER) != "yes":
        return None
    now_ms = context.env.now_ms()
    entries = catalog.get_or_compute("sponsors", lambda: reports.list_journal_entries(tx, context))
    sponsors, day = [posted for posted in entries if _is_active_sponsor(posted, now_ms)], now_ms // DAY_MS
    if not sponsors:
        return None
    round_start_day = day - day % len(sponsors)
    block_id = catalog.get_or_compute(
        f"block before day {round_start_day}", lambda: find_block_before(tx, membership, round_start_day * DAY_MS)
    )
    selected = select_sponsor(sponsors, block_id, day)
    record = selected.entry.record or {}
    member_id, url = selected.entry.member_id, record.get("url", "")
    # The record may come from other software, so the URL is untrusted.
    is_http_url = url.startswith(("https://", "http://"))
    return FeaturedSponsor(record.get("name") or catalog.get_member_name(member_id or b""), url if is_http_url else "")


def select_sponsor(sponsors: Sequence[PostedEntry], block_id: bytes, day: int) -> PostedEntry:
    """Return the sponsor whose turn it is on *day*. *block_id*, a consensus block's hash, seeds the rotation order."""
    rotation = sorted(sponsors, key=lambda posted: hashlib.sha256(block_id + posted.treasurer_id + posted.key).digest())
    return rotation[day % len(rotation)]


def find_block_before(tx: Transaction, membership: CoopMembership, at_ms: int) -> bytes:
    """Return the ID of the last finalized consensus block before a time, or the co-op ID if there is none."""
    if membership.roster.time_ms < at_ms:
        return membership.roster.block_id
    low, high, before = 0, membership.roster.slot, 0  # the block is in the certificate after the one ending at `before`
    while low <= high:
        middle = (low + high) // 2
        data = tx.blocks.get_latest_up_to(middle)
        last = None if data is None else blocks.decode_certificate(data).blocks[-1]
        if last is None or last.time_ms < at_ms:
            low, before = middle + 1, 0 if last is None else last.slot
        else:
            high = last.slot - 1
    certificates = [tx.blocks.get_by_slot(before) or b"", *tx.blocks.list_after(before, 1)]
    earlier = [
        block
        for data in certificates
        if data
        for block in blocks.decode_certificate(data).blocks
        if block.time_ms < at_ms
    ]
    return earlier[-1].block_id if earlier else membership.genesis.coop_id


def _is_active_sponsor(posted: PostedEntry, now_ms: int) -> bool:
    record = posted.entry.record or {}
    if posted.entry.kind is not JournalEntryKind.CONTRIBUTION or not ("name" in record or "member" in record):
        return False
    return posted.entry.at_ms <= now_ms <= int(record.get("until_ms", 0))
