"""What members are told about a poll's secrecy, and the export of a secret poll for independent verification."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message, _
from coopnode.node.governance import labels
from coopnode.node.governance.labels import NameResolver
from coopnode.node.governance.rpc_schemas import SecretPollExport
from coopnode.node.governance.schemas import BallotSecrecySchema
from coopnode.node.state.consensus.trustees import TrusteeBoard, load_counted_ballots
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto.belenios import archive, tally
from coopnode.protocol.crypto.belenios.key_generation import KeyCeremony, KeyTranscript
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance.actions import poll_lifecycle
from coopnode.protocol.governance.effect_types import get_parameter_name
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.secret_ballots import elections, secrecy
from coopnode.protocol.governance.secret_ballots.progress import MIN_TRUSTEES, TRUSTEE_STEPS, SecretStep
from coopnode.protocol.governance.secret_ballots.trustees import list_participants
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement


def preview_poll(proposal: SignedStatement, state: CoopState) -> PollState | None:
    """Return the poll that a pending proposal would open now, or None if it cannot."""
    try:
        return poll_lifecycle.create_poll(proposal, state)
    except ProtocolError:
        return None


def serialize_secrecy(
    tx: Transaction, poll: PollState, state: CoopState, get_name: NameResolver
) -> BallotSecrecySchema:
    """Describe whether a poll is secret, what that guarantees and whom it waits for.

    `poll` is from `state`, from `preview_poll`, or as the minutes record it after it has ended.
    """
    secret = poll.secret
    if secret is None:
        return BallotSecrecySchema(is_secret=False, text=_explain_open_ballots(poll, state))
    waiting_for: tuple[str, ...] = ()
    waiting_text = ""
    if secret.step in TRUSTEE_STEPS and state.polls.get(poll.poll_id) is poll:
        waiting_for, waiting_text = _describe_waiting(tx, poll, state, get_name)
    text = _("This vote is secret. Several members make its key together, and their nodes decrypt only the totals.")
    if secret.trustees:
        text = _(
            "This vote is secret. It takes {threshold} of {count} members ({names}) to decrypt, and their nodes "
            "decrypt only the totals.",
            threshold=secret.threshold,
            count=len(secret.trustees),
            names=", ".join(_sort_names(secret.trustees, get_name)),
        )
    return BallotSecrecySchema(
        is_secret=True,
        text=text,
        limits=tuple(_iter_limits()),
        step=SecretStep.DONE.value if poll.poll_id in state.outcomes and secret.encrypted_sum else secret.step.value,
        trustees=_sort_names(secret.trustees, get_name),
        threshold=secret.threshold if secret.trustees else None,
        values=secret.values,
        value_texts=tuple(
            labels.format_policy_value(get_parameter_name(poll.effect), value) for value in secret.values
        ),
        waiting_for=waiting_for,
        waiting_text=waiting_text,
    )


def _iter_limits() -> Iterator[str]:
    yield _("Who has voted is not secret.")
    yield _("A unanimous result reveals every vote.")
    yield _("More than half of those members could read ballots if they conspired.")
    yield _("A voter can prove their vote to someone else, so this does not prevent pressure or vote buying.")
    yield _("Whoever runs your node, such as a host, could see your choice when you enter it.")


def _explain_open_ballots(poll: PollState, state: CoopState) -> str:
    """Say why an undecided poll is not secret if the charter leads members to expect that; otherwise return ""."""
    if not secrecy.is_secrecy_expected(state, poll.decision) or poll.due_ms is None or poll.poll_id in state.outcomes:
        return ""
    if poll.needs_personal_ballots:
        return ""
    if poll.proposal.fields.get("secret") is False:
        return _("This vote is not secret: the proposer chose open ballots.")
    if not secrecy.has_secret_form(poll) and secrecy.is_large_enough(state, len(poll.voters)):
        return _("This vote is not secret: its voting method needs open ballots.")
    return _(
        "This vote is not secret: that takes at least {voters} voters, and {tellers} members who help to record "
        "decisions, when it is proposed.",
        tellers=MIN_TRUSTEES,
        voters=secrecy.MIN_SECRET_VOTERS,
    )


def _describe_waiting(
    tx: Transaction, poll: PollState, state: CoopState, get_name: NameResolver
) -> tuple[tuple[str, ...], str]:
    """Return the names of the trustees without a valid message for the current step, and an explanation."""
    secret = poll.require_secret()
    board = TrusteeBoard()
    step = board.load_step(tx, poll, state)
    messages = board.get_messages(tx, poll)
    answered = {author for author, message in messages.items() if step is None or step.find_liar(message) != author}
    missing = set(list_participants(secret, state)) - answered
    required = secrecy.count_required_trustees(state)
    if secret.step is SecretStep.KEYS and len(answered.difference(secret.excluded)) >= required:
        missing.difference_update(secret.excluded)
    names = _sort_names(missing, get_name)
    parts = [_describe_step(poll, len(answered))]
    deadline_ms = secret.deadline_ms
    if names:
        parts.append(_("Waiting for the nodes of: {names}. Ask them to go online.", names=", ".join(names)))
    if secret.step is SecretStep.DECRYPT:
        parts.append(
            Message("If too few respond by {time:datetime}, the vote is held again.", time=deadline_ms).translate()
        )
    elif secret.step is SecretStep.KEYS and len(answered) < required:
        parts.append(_("At least {count} of them must take part. The vote never becomes open.", count=required))
    elif names:
        parts.append(Message("After {time:datetime}, the others continue without them.", time=deadline_ms).translate())
    if liars := _sort_names(messages.keys() - answered, get_name):
        parts.append(_("Sent an invalid message: {names}.", names=", ".join(liars)))
    return names, " ".join(parts)


def _describe_step(poll: PollState, answered_count: int) -> str:
    secret = poll.require_secret()
    if secret.step is SecretStep.DECRYPT:
        return _(
            "The totals are being decrypted: {count} of the {threshold} members needed have responded.",
            count=min(answered_count, secret.threshold),
            threshold=secret.threshold,
        )
    return _(
        "The key for this vote is being made (step {step} of 4). Voting opens when it is ready and lasts its "
        "full period.",
        step=TRUSTEE_STEPS.index(secret.step) + 1,
    )


def _sort_names(member_ids: Iterable[bytes], get_name: NameResolver) -> tuple[str, ...]:
    return tuple(sorted(map(get_name, member_ids), key=str.casefold))


def export_poll(tx: Transaction, poll: PollState, coop_id: bytes) -> SecretPollExport:
    """Return the Belenios archive of a decrypted poll from the minutes. Raises NodeError if records are missing."""
    secret = poll.require_secret()
    board = TrusteeBoard()
    steps = [[board.find_message(tx, poll.poll_id, message_id) for message_id in ids] for ids in secret.message_ids]
    ballots = load_counted_ballots(tx, poll)
    if ballots is None or any(None in messages for messages in steps):
        raise NodeError(
            "This node lacks some ballots or decryption messages of this vote. Try again while it is running and other "
            "members are online."
        )
    keys, commitments, dealings, confirmations, decryptions = (
        {secret.trustees.index(message.member_id): message.fields["data"] for message in filter(None, messages)}
        for messages in steps
    )
    ceremony = KeyCeremony(coop_id, poll.poll_id, secret.attempt, tuple(keys.values()))
    election = elections.build_election(poll, coop_id)
    data = archive.write_archive(
        election,
        KeyTranscript(ceremony, *(list(step.values()) for step in (commitments, dealings, confirmations))),
        [ballot.fields["choice"] for ballot in ballots],
        encrypted_sum=secret.encrypted_sum,
        partials=decryptions,
        totals=tally.decrypt_totals(election.question, secret.encrypted_sum, decryptions, len(ballots)),
        timestamp_s=poll.opens_at_ms // 1_000,
    )
    return SecretPollExport(archive.get_archive_name(election), election.fingerprint, data)
