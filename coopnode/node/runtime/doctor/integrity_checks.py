"""Read-only verification of the stored images and of the signed data, including the chain of governance blocks.

Peers do not keep the original files, so the seller must upload lost images again.

A single flipped bit invalidates a signature, and a node that relayed such data would be treated as misbehaving.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from hashlib import sha256

from coopnode.common.data_dir import DataDirectory
from coopnode.node.inventory.image_gc import iter_records_with_hashes
from coopnode.node.runtime.doctor.models import CheckResult, error_result, ok_result
from coopnode.node.state import local_coop_state
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction, integrity
from coopnode.node.storage.image_store import MB, ImageStore
from coopnode.node.storage.integrity import CORRUPTION_ERRORS, DeadlineCheck
from coopnode.protocol.catalog import head, records
from coopnode.protocol.catalog.records import LISTING, PROFILE, STOREFRONT
from coopnode.protocol.crypto import identity, signing
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import blocks, statements
from coopnode.protocol.messaging import messages
from coopnode.protocol.p2p.items import ItemKind

MAX_EXAMPLES = 5
"""The number of affected listings to name. All are counted."""


def check_images(
    data_dir: DataDirectory, tx: Transaction, member_id: bytes, is_timed_out: DeadlineCheck
) -> Iterator[CheckResult]:
    """Yield the results of the image checks, or nothing if there are no images."""
    image_store = ImageStore(data_dir.images)
    own_images = {image.path.name: image for image in image_store.iter_own_images()}
    cached_sizes = [cached_image.size for cached_image in image_store.iter_cached_images()]
    missing = set()
    with suppress(*CORRUPTION_ERRORS):  # database corruption is reported by other checks
        for collection, key, value in iter_records_with_hashes(tx, member_id):
            if is_timed_out():
                break
            if any(digest.hex() not in own_images for digest in _image_hashes(collection, key, value)):
                missing.add(key.decode(errors="replace"))
    damaged = 0
    for name, own_image in own_images.items():
        if is_timed_out():
            break
        if len(name) == 64 and sha256(own_image.path.read_bytes()).hexdigest() != name:
            damaged += 1
    advice = "Upload the image again on the page of each product or storefront."
    if missing:
        examples = ", ".join(sorted(missing)[:MAX_EXAMPLES]) + (", ..." if len(missing) > MAX_EXAMPLES else "")
        yield error_result("images", f"Products with missing images: {len(missing):,} ({examples}).", advice)
    if damaged:
        yield error_result("images", f"Corrupt images: {damaged:,}.", advice)
    if own_images or cached_sizes:
        own_mb = sum(image.size for image in own_images.values()) / MB
        own_summary = f"Your images: {len(own_images):,}, {own_mb:,.1f} MB."
        cache_summary = f"Cached images of other members: {len(cached_sizes):,}, {sum(cached_sizes) / MB:,.1f} MB."
        yield ok_result("images", f"{own_summary} {cache_summary}")


def _image_hashes(collection: str, key: bytes, value: bytes) -> list[bytes]:
    """Return the SHA-256 hashes of the images that a listing, profile or storefront record references."""
    if collection not in (LISTING, PROFILE, STOREFRONT):
        return []
    try:
        fields = records.decode_record(collection, key, value)
    except ProtocolError:
        return []
    return [*fields.get("images", ()), *(fields[name] for name in ("logo", "cover") if name in fields)]


def iter_corrupt_rows(
    tx: Transaction, membership_state: LocalCoopView | None, is_timed_out: integrity.DeadlineCheck
) -> Iterator[tuple[str, integrity.SignedRow]]:
    """Yield (table, row) for each signed row that fails verification, until the time is up."""
    for table in (*integrity.SIGNED_TABLES, *integrity.MODULE_SIGNED_TABLES.list_names()):
        for row in integrity.iter_signed_rows(tx, table):
            if is_timed_out():
                return
            if not row.has_valid_id or not _is_authentic(row, membership_state):
                yield table, row


def _is_authentic(row: integrity.SignedRow, membership_state: LocalCoopView | None) -> bool:
    """Return whether a stored signed object has a valid signature by its author, or True if that cannot be checked."""
    try:
        if row.kind == ItemKind.IDENTITY.value:
            identity.decode_identity_statement(row.data)  # self-signed: parsing verifies it
            return True
        if membership_state is None:
            return True
        if row.kind == ItemKind.HEAD.value:
            return _is_signed_by_member(
                head.decode_head(row.data).signed, head.HEAD_DOMAIN, row.member_id, membership_state
            )
        if row.kind == ItemKind.STATEMENT.value:
            statement = statements.decode_statement(row.data)
            return _is_signed_by_member(statement.signed, statement.kind, statement.member_id, membership_state)
        if module_table := integrity.MODULE_SIGNED_TABLES.find(row.kind):
            return module_table.is_intact(row)
        if row.kind == "messages":
            message = messages.decode_direct_message(row.data)
            if (row.thread_id, row.member_id, row.number) != (message.thread_id, message.author, message.number):
                return False
            if row.private is not None:
                messages.decode_private_part(message, row.private)
            return _is_signed_by_member(message.signed, messages.MESSAGE_DOMAIN, row.member_id, membership_state)
    except integrity.CORRUPTION_ERRORS:
        return False
    return True


def _is_signed_by_member(
    signed: signing.SignedObject, kind: str, member_id: bytes, membership_state: LocalCoopView
) -> bool:
    author: MemberIdentity | None = membership_state.get_identity(member_id)
    if author is None:
        return True
    coop_id = membership_state.origin_id if kind == messages.MESSAGE_DOMAIN else membership_state.coop_id
    for key in {statement.key for statement in (*author.log, *author.branches)}:
        with suppress(ProtocolError):
            signing.verify_object(signed, kind, coop_id, key)
            return True
    return False


def verify_chain(tx: Transaction) -> tuple[LocalCoopView | None, int | None]:
    """Verify the governance blocks. Return the membership state after the last valid block, and that block's number.

    The number is None if all blocks are valid, and -1 if the genesis block is unreadable.
    """
    with suppress(*integrity.CORRUPTION_ERRORS, AssertionError):
        return local_coop_state.load_coop(tx), None
    try:
        bundle = tx.blocks.get_genesis()
        coop_id = tx.meta.get("coop_id")
        if bundle is None or coop_id is None:
            return None, -1
        membership_state = local_coop_state.coop_from_genesis(blocks.verify_genesis(bundle, coop_id))
        identities: Mapping[bytes, MemberIdentity] = local_coop_state.load_identities(tx, membership_state)
        membership_state = membership_state.with_identities({**membership_state.identities, **identities})
    except integrity.CORRUPTION_ERRORS:
        return None, -1
    with suppress(*integrity.CORRUPTION_ERRORS):
        for data in tx.blocks.list_after(0, 1_000_000):
            membership_state = local_coop_state.replay_certificate(tx, membership_state, data)
    return membership_state, membership_state.state.slot
