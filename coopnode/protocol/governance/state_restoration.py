"""Restoring the co-op state (members, polls and policy) from a snapshot of its key-value entries.

This lets a starting or joining node avoid replaying all blocks. The entries are checked against a finalized block's
state hash before they are parsed. See protocol/spec/consensus.md.
"""

from __future__ import annotations

import hashlib
import struct
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

import msgspec

from coopnode.protocol.catalog import trie
from coopnode.protocol.catalog.moderation import ModerationTarget
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.encoding import decode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import state, statements, versions, visibility
from coopnode.protocol.governance.blocks import BlockHeader, CoopGenesis
from coopnode.protocol.governance.charter import parse_rule
from coopnode.protocol.governance.polls import InterimResult, PollResult, PollState
from coopnode.protocol.governance.revisions import parse_revisions, revise_proposal
from coopnode.protocol.governance.secret_ballots.progress import SecretProgress

ENTRY_KINDS = (
    "member",
    "name",
    "poll",
    "outcome",
    "policy",
    "charter",
    "office",
    "attested",
    "invitation",
    "resigned",
    "hold",
    "probation",
    "departure",
    "version",
    "seat",
)


def restore_state(entries: Iterable[tuple[bytes, bytes]], genesis: CoopGenesis, block: BlockHeader) -> state.CoopState:
    """Rebuild the co-op state after a finalized block from the state's (key, value) entries.

    Raises ProtocolError (wrong_state) unless the entries match the block's state hash.
    """
    encoded = dict(entries)
    _check_state_hash(trie.make_entries(encoded.items()), block)
    return _parse_state(encoded, genesis, block)


def restore_public_state(
    entries: Iterable[tuple[bytes, bytes]], genesis: CoopGenesis, block: BlockHeader
) -> state.CoopState:
    """Rebuild the public part of the state after a block from the result of `visibility.redact_state`.

    No block can be applied to the result, because it lacks entries such as the polls. Raises ProtocolError
    (wrong_state) unless the entries match the block's state hash.
    """
    redacted = dict(entries)
    public = {key: value for key, value in redacted.items() if visibility.is_public_key(key)}
    digests = [
        trie.make_entry(key, value) if key in public else hashlib.sha256(key).digest() + value
        for key, value in redacted.items()
    ]
    if any(len(digest) != trie.ENTRY_BYTES for digest in digests):
        raise ProtocolError(RejectionReason.WRONG_STATE, "a members-only entry must be given as its hash and size")
    _check_state_hash(b"".join(sorted(digests)), block)
    restored = _parse_state(public, genesis, block)
    # Why a candidate has no seat is for members only. Treating them as having declined gives the same tellers.
    tellers = decode(public[b"tellers"], len(public[b"tellers"]))[1]
    if list(restored.tellers) == tellers:
        return restored
    unseated = restored.members.teller_candidates.difference(tellers)
    return replace(restored, seats=dict.fromkeys(unseated, state.SeatEntry(is_declined=True)))


def _check_state_hash(digests: bytes, block: BlockHeader) -> None:
    if trie.hash_subtree(digests, 0) != block.state_hash:
        raise ProtocolError(RejectionReason.WRONG_STATE, "the snapshot does not match the block's state hash")


def _parse_state(encoded: Mapping[bytes, bytes], genesis: CoopGenesis, block: BlockHeader) -> state.CoopState:
    by_kind: dict[str, dict[bytes, Any]] = {kind: {} for kind in ENTRY_KINDS}
    values = {key: decode(data, len(data)) for key, data in encoded.items()}
    version, since_slot, _ = values.get(b"policy/rules_version", (1, 0, 0))
    if isinstance(version, int) and since_slot < block.slot:  # The activating block still has the old format.
        versions.check_supported(version)
    teller_epoch, _, elected, elected_until_ms = values.pop(b"tellers")
    absence_salt, packed = values.pop(state.ABSENCES_KEY, (b"", b""))
    absences = dict(struct.iter_unpack(f">{MEMBER_ID_BYTES}sQ", packed))
    proxy_salt, proxy_rows = values.pop(state.PROXIES_KEY, (b"", ()))
    for key, value in values.items():
        kind, _, rest = key.partition(b"/")
        by_kind[kind.decode()][rest] = value
    return state.CoopState(
        coop_id=genesis.coop_id,
        name=genesis.name,
        slot=block.slot,
        block_id=block.block_id,
        time_ms=block.time_ms,
        teller_epoch=teller_epoch,
        members=state.MemberRoster(
            (key, parse_member_entry(key, value, absences.get(key, 0))) for key, value in by_kind["member"].items()
        ),
        names={key: tuple(state.NameEntry(*entry) for entry in value) for key, value in by_kind["name"].items()},
        policy_entries={key.decode(): state.PolicyEntry(*value) for key, value in by_kind["policy"].items()},
        charter={key.decode(): parse_rule(value) for key, value in by_kind["charter"].items()},
        versions={key: state.VersionEntry(*value) for key, value in by_kind["version"].items()},
        seats={key: state.SeatEntry(*value) for key, value in by_kind["seat"].items()},
        elected=tuple(elected),
        elected_until_ms=elected_until_ms,
        offices={
            key.decode(): tuple((element[0], element[1]) for element in value)
            for key, value in by_kind["office"].items()
        },
        polls={key: _parse_poll(value) for key, value in by_kind["poll"].items()},
        outcomes={key: _parse_outcome(key, value) for key, value in by_kind["outcome"].items()},
        attested={
            (key[:MEMBER_ID_BYTES], key[MEMBER_ID_BYTES:].decode()): tuple(
                state.AttestationEntry(*element) for element in value
            )
            for key, value in by_kind["attested"].items()
        },
        invitation_uses=by_kind["invitation"],
        proxies={giver_id: state.ProxyEntry(*entry) for giver_id, *entry in proxy_rows},
        holds={
            poll_id: state.HoldEntry(ModerationTarget(member_id, sku, tuple(fingerprints)), until_ms, is_confirmed)
            for poll_id, (member_id, sku, fingerprints, until_ms, is_confirmed) in by_kind["hold"].items()
        },
        resignations={
            (key[:MEMBER_ID_BYTES], key[MEMBER_ID_BYTES:].decode()): tuple(value)
            for key, value in by_kind["resigned"].items()
        },
        probations={key: state.ProbationEntry(*value) for key, value in by_kind["probation"].items()},
        departures=by_kind["departure"],
        absence_salt=absence_salt,
        proxy_salt=proxy_salt,
    )


def parse_member_entry(member_id: bytes, row: list[Any], absent_since_ms: int = 0) -> state.MemberEntry:
    """Return a roster entry from its decoded state value."""
    status, key, epoch, identity_id, sponsor, since_slot, since_ms, *rest = row
    return state.MemberEntry(
        member_id, status, identity_id, key, epoch, sponsor, since_slot, since_ms, absent_since_ms, *rest
    )


def _parse_outcome(poll_id: bytes, row: list[Any]) -> state.PollOutcome:
    decision, result, slot, time_ms, voters, eligible_count, chosen, amendment_id = row
    return state.PollOutcome(
        poll_id, decision, PollResult(result), slot, time_ms, voters, eligible_count, tuple(chosen), amendment_id
    )


def _parse_poll(row: list[Any]) -> PollState:
    proposal, decision, rule, slot, opens_ms, closes_ms, extension_ms, voters, tie_break_order, bounds, *rest = row
    count_index, last_count, is_extended, is_reopened, enact_ms, chosen, *rest = rest
    revisions_row, interested_id, proxies, secret, *rest = rest
    rules_version, baseline = rest or (1, None)
    revisions = parse_revisions(revisions_row)
    return PollState(
        proposal=revise_proposal(
            statements.decode_statement(proposal), revisions.amendment, dict(revisions.nominations)
        ),
        decision=decision,
        rule=parse_rule(rule),
        slot=slot,
        opens_at_ms=opens_ms,
        closes_at_ms=closes_ms,
        extension_ms=extension_ms,
        voters=tuple(voters[offset : offset + MEMBER_ID_BYTES] for offset in range(0, len(voters), MEMBER_ID_BYTES)),
        tie_break_order=tuple(tie_break_order),
        low=bounds[0],
        high=bounds[1],
        count_index=count_index,
        last_count=None if last_count is None else msgspec.convert(last_count, InterimResult),
        is_extended=is_extended,
        is_reopened=is_reopened,
        enact_at_ms=enact_ms,
        chosen=tuple(chosen),
        revisions=revisions,
        interested_id=interested_id,
        proxies=tuple(map(tuple, proxies)),
        secret=None if secret is None else msgspec.convert(secret, SecretProgress),
        rules_version=rules_version,
        baseline=baseline,
    )
