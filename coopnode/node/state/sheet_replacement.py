"""Replace a lost recovery sheet while the node keeps its keys, its data and its sales.

The key file says which recovery key the operator has asked for. From that alone, the node proposes a `rekey` of its own
member as soon as it can, and again if a key rotation voids it. Once a block records the change, the node adopts it
(`keystore.follow_identity`). If the proposal fails, the request ends.
See protocol/spec/identity.md, section 1.3.

Runs in a write transaction, except for the functions that only look something up.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from coopnode.node.state import keystore
from coopnode.node.state.consensus import own_ballots
from coopnode.node.state.consensus.tally import PublishStatement
from coopnode.node.state.ingest.statement_rules import ValidationContext, list_withdrawals
from coopnode.node.state.keystore import MemberKeys
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.charter import ADMISSION
from coopnode.protocol.governance.secret_ballots import secrecy
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.governance.tally import ABSTAIN
from coopnode.protocol.governance.tally.majority import NO, YES
from coopnode.protocol.p2p.items import GossipItem

PROPOSAL_TITLE = "Replace a lost recovery sheet"
_STATEMENT_KEY = "sheet_change"
"""Key in `meta`: the identity statement that this node asks for. Read workers need it, and have no key file."""
_PROPOSED_KEY = "sheet_change_proposed"
"""Key in `meta`: the co-op's ID and the statement, once proposed. A rejected request is not repeated unasked."""
_REFUSED_KEY = "sheet_change_refused"
"""Key in `meta`: the hash of a recovery key that was refused. The key file, which may be locked, still asks for it."""
_NOTICE_KEY = "sheet_change_notice"
"""Key in `meta`: set from that refusal until the operator has shown that they have a valid sheet, or asks again."""


def get_own_statement(tx: Transaction) -> bytes | None:
    """Return the identity statement of the latest request that this very node has made."""
    return tx.meta.get(_STATEMENT_KEY)


def find_proposal(tx: Transaction, state: CoopState, *, include_withdrawn: bool = False) -> SignedStatement | None:
    """Return the unfinished proposal for this node's request, whoever made it. One with a poll comes first."""
    statement = get_own_statement(tx)
    withdrawn = set() if include_withdrawn else list_withdrawals(tx)
    waiting = tx.gossip_items.list_statements(statements.PROPOSAL.encode())
    for proposal in (*(poll.proposal for poll in state.polls.values()), *waiting):
        if _asks_for(proposal, statement) and (proposal.statement_id, proposal.member_id) not in withdrawn:
            return proposal
    return None


def _asks_for(proposal: SignedStatement, statement: bytes | None) -> bool:
    return proposal.effect["kind"] == "rekey" and proposal.effect["statement"] == statement


def can_propose(state: CoopState, member_id: bytes) -> bool:
    """Return whether a current member can propose their own request. Otherwise another member has to."""
    return state.rules_version >= 2 or state.is_active(member_id)


def follow_request(tx: Transaction, state: CoopState, keys: MemberKeys, known: MemberIdentity) -> MemberKeys:
    """Like `keystore.follow_identity`, but end a pending request that has failed. It may have been an intruder's."""
    # A canceled sheet must open no backup even if the members have passed it.
    if tx.meta.get(_REFUSED_KEY) == keys.sheet_hash:
        return keystore.follow_identity(keystore.cancel_sheet_request(keys), known)
    keys = keystore.follow_identity(keys, known)
    is_proposed = tx.meta.get(_PROPOSED_KEY) == state.coop_id + keystore.sign_sheet_change(keys)
    if keys.is_sheet_pending and is_proposed and find_proposal(tx, state) is None:
        record_refusal(tx, keys)
        return keystore.cancel_sheet_request(keys)
    return keys


def record_refusal(tx: Transaction, keys: MemberKeys) -> None:
    """Make `follow_request` end the pending request, and tell the operator."""
    tx.meta.set(_REFUSED_KEY, keys.sheet_hash)
    tx.meta.set_int(_NOTICE_KEY, 1)


def was_refused(tx: Transaction) -> bool:
    """Return whether the latest request has failed or was canceled, and the operator may still lack a sheet."""
    return bool(tx.meta.get_int(_NOTICE_KEY))


def forget_refusal(tx: Transaction) -> None:
    """End the notice of a failed request."""
    tx.meta.set(_NOTICE_KEY, None)


def pursue_request(validation: ValidationContext, keys: MemberKeys, publish: PublishStatement) -> Iterator[GossipItem]:
    """Sign the proposal or ballot that a pending request lacks, or undo a canceled one. Raises ProtocolError."""
    tx = validation.tx
    state = validation.state
    member_id = keys.identity.member_id
    if not keys.is_sheet_pending:
        yield from _withdraw_proposal(validation, member_id, publish)
        yield from _cast_ballots(validation, member_id, NO, publish)
        return
    statement = keystore.sign_sheet_change(keys)
    if get_own_statement(tx) != statement:
        yield from _withdraw_proposal(validation, member_id, publish)
        tx.meta.set(_STATEMENT_KEY, statement)
        forget_refusal(tx)
        # Recording the change voids pending ballots and invitations of earlier epochs, so leave those epochs now.
        tx.meta.set_int("own_epoch", max(tx.meta.get_int("own_epoch"), keys.identity.current.epoch + 1))
    if tx.meta.get(_PROPOSED_KEY) != state.coop_id + statement and can_propose(state, member_id):
        yield publish(tx, statements.PROPOSAL, _build_proposal(state, member_id, statement))
        tx.meta.set(_PROPOSED_KEY, state.coop_id + statement)
    yield from _cast_ballots(validation, member_id, YES, publish)


def _cast_ballots(
    validation: ValidationContext, member_id: bytes, choice: str, publish: PublishStatement
) -> Iterator[GossipItem]:
    """Under rules version 1 the member is a voter, and in a small co-op their ballot is the quorum."""
    tx = validation.tx
    for poll in validation.state.polls.values():
        can_vote = member_id in poll.electorate and poll.secret is None and validation.now_ms < poll.closes_at_ms
        if not can_vote or not _asks_for(poll.proposal, get_own_statement(tx)):
            continue
        ballot = own_ballots.get_pending_ballots(tx, member_id).get(poll.poll_id)
        # A yes never replaces what the operator has chosen.
        if ballot is None or ballot.statement.fields["choice"] not in (choice, NO, ABSTAIN):
            version = {"version": poll.revisions.version} if poll.revisions.version else {}
            yield publish(tx, statements.BALLOT, {"proposal": poll.poll_id, "choice": choice, **version})


def _withdraw_proposal(
    validation: ValidationContext, member_id: bytes, publish: PublishStatement
) -> Iterator[GossipItem]:
    """Spare the members a proposal for a request that is obsolete, unless it is too late to withdraw it."""
    proposal = find_proposal(validation.tx, validation.state)
    if proposal is None or proposal.member_id != member_id:
        return
    poll = validation.state.polls.get(proposal.statement_id)
    if poll is None or poll.is_withdrawable(validation.now_ms):
        with suppress(ProtocolError):
            yield publish(validation.tx, statements.WITHDRAWAL, {"proposal": proposal.statement_id})


def _build_proposal(state: CoopState, member_id: bytes, statement: bytes) -> dict[str, object]:
    is_secrecy_required = secrecy.is_secrecy_expected(state, ADMISSION, requested=False)
    return {
        "title": PROPOSAL_TITLE,
        "text": "",
        "method": "yes_no",
        "options": [],
        "seats": 1,
        "window_ms": 0,
        "hidden": False,
        "review_ms": 0,
        "effect": {"kind": "rekey", "member": member_id, "statement": statement},
        **({} if is_secrecy_required else {"secret": False}),
    }
