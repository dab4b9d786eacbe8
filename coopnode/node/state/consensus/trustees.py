"""A node's automatic part in secret polls: publishing its messages as a trustee, and judging the others' as a teller.

Runs on the writer thread, inside the transaction of the consensus engine. Trustees act only on finalized blocks. See
protocol/spec/secret-ballots.md.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Sequence
from functools import partial

from coopnode.common.parallel import check_in_parallel
from coopnode.node.state.consensus import missed_counts, trustee_secrets
from coopnode.node.state.consensus.mempool import for_each_poll
from coopnode.node.state.consensus.tally import PublishStatement
from coopnode.node.state.consensus.trustee_secrets import TrusteeSecret
from coopnode.node.state.ingest.statement_rules import ValidationContext
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto.belenios.group import SEED_BYTES
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import ballot_timeliness, statements
from coopnode.protocol.governance.actions import Action
from coopnode.protocol.governance.blocks import FinalityCertificate
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.secret_ballots import elections
from coopnode.protocol.governance.secret_ballots.progress import TRUSTEE_STEPS, SecretStep
from coopnode.protocol.governance.secret_ballots.trustees import TrusteeStep, list_participants
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import BALLOT, TRUSTEE, SignedStatement
from coopnode.protocol.p2p.items import GossipItem

log = logging.getLogger(__name__)
TRUSTEE_TOPIC = TRUSTEE.encode()


def list_waiting_polls(state: CoopState) -> list[PollState]:
    """Return the secret polls that are generating their key or being decrypted."""
    return [poll for poll in state.polls.values() if poll.secret is not None and poll.secret.step in TRUSTEE_STEPS]


def load_counted_ballots(tx: Transaction, poll: PollState) -> list[SignedStatement] | None:
    """Return the ballots that a secret poll's count names, or None if this node does not have exactly these."""
    ballots = list(map(statements.decode_statement, tx.poll_archive.list_statements(poll.poll_id, BALLOT)))
    ballots_hash = ballot_timeliness.hash_ballots(map(ballot_timeliness.make_ballot_ref, ballots))
    return ballots if ballots_hash == poll.require_secret().ballots_hash else None


def verify_counted_ballots(ballots: Sequence[SignedStatement], poll: PollState, coop: LocalCoopView) -> None:
    """Verify the signatures of a poll's ballots and, on all cores, their proofs. Raises ProtocolError."""
    for ballot in ballots:
        statements.verify_author(ballot, coop.coop_id, coop.get_identity)
    if poll.secret is not None:
        check_in_parallel(lambda ballot: elections.verify_ballot(ballot, poll, coop.coop_id), ballots)


class TrusteeBoard:
    """The trustee messages that this node holds. A cache of the database; use a new one after each block."""

    def __init__(self) -> None:
        self._seq = 0
        self._by_id: dict[bytes, SignedStatement] = {}
        self._by_step: dict[tuple[bytes, int, str], dict[bytes, SignedStatement]] = {}

    def get_messages(self, tx: Transaction, poll: PollState) -> dict[bytes, SignedStatement]:
        """Return each member's message for the poll's current step; of several, the one with the lowest ID.

        If the order of arrival decided, two faulty trustees could make honest tellers refuse each other's blocks.
        """
        self._update(tx)
        secret = poll.require_secret()
        return self._by_step.get((poll.poll_id, secret.attempt, secret.step), {})

    def find_message(self, tx: Transaction, poll_id: bytes, message_id: bytes) -> SignedStatement | None:
        """Return a poll's trustee message from gossip or the archive."""
        self._update(tx)
        if message_id not in self._by_id:
            archived = map(statements.decode_statement, tx.poll_archive.list_statements(poll_id, TRUSTEE))
            self._by_id.update((message.statement_id, message) for message in archived)
        return self._by_id.get(message_id)

    def load_step(self, tx: Transaction, poll: PollState, state: CoopState) -> TrusteeStep | None:
        """Return a waiting poll's current step, or None while a message of an earlier step is missing."""
        secret = poll.require_secret()
        transcript = []
        for ids in secret.message_ids if secret.is_generating_key else ():
            messages = [self.find_message(tx, poll.poll_id, message_id) for message_id in ids]
            if None in messages:
                return None
            transcript.append(tuple(message.fields["data"] for message in filter(None, messages)))
        return TrusteeStep(poll, state, tuple(transcript))

    def check_action(self, tx: Transaction, state: CoopState, action: Action) -> bool | None:
        """Return whether a `trustees` action follows from the messages that it names, or None if any is missing."""
        poll = state.polls.get(action["poll"])
        if poll is None or poll.secret is None:
            return None
        subject = (action["poll"], action["attempt"], action["step"])
        step = self.load_step(tx, poll, state) if subject[1:] == (poll.secret.attempt, poll.secret.step) else None
        named = {}
        for author, message_id in action["messages"]:
            message = self.find_message(tx, poll.poll_id, message_id)
            if message is None:
                return None
            if (message.member_id, *_get_subject(message)) != (author, *subject):
                return False
            named[author] = message
        return None if step is None else step.build_action(named, is_overdue=True) == action

    def _update(self, tx: Transaction) -> None:
        for item in tx.gossip_items.list_by_topic(TRUSTEE_TOPIC, after=self._seq):
            message = statements.decode_statement(item.data)
            self._seq = item.seq
            self._by_id[message.statement_id] = message
            by_author = self._by_step.setdefault(_get_subject(message), {})
            if message.statement_id <= by_author.get(message.member_id, message).statement_id:
                by_author[message.member_id] = message


def _get_subject(message: SignedStatement) -> tuple[bytes, int, str]:
    return message.fields["poll"], message.fields["attempt"], message.fields["step"]


class TrusteeService:
    """Does this member's work in all secret polls."""

    def __init__(self, publish: PublishStatement, random_bytes: Callable[[int], bytes]) -> None:
        self._publish = publish
        self._random_bytes = random_bytes
        self._board = TrusteeBoard()

    def reset_cache(self) -> None:
        """Drop all cached state."""
        self._board = TrusteeBoard()

    def publish_messages(self, validation: ValidationContext, own_id: bytes) -> Iterator[GossipItem]:
        """Publish the message that each waiting poll needs from this member, as far as it can be made yet."""
        return for_each_poll(
            validation, list_waiting_polls(validation.state), partial(self._publish_for_poll, validation, own_id)
        )

    def _publish_for_poll(self, validation: ValidationContext, own_id: bytes, poll: PollState) -> Iterator[GossipItem]:
        secret = poll.require_secret()
        if own_id not in list_participants(secret, validation.state) or own_id in self._board.get_messages(
            validation.tx, poll
        ):
            return
        if secret.step is SecretStep.DECRYPT and secret.deadline_ms <= validation.now_ms:
            return  # A block that this node lacks may have voided the vote, whose totals must stay secret.
        step = self._board.load_step(validation.tx, poll, validation.state)
        data = None if step is None else self.make_message(validation.tx, step, own_id)
        if data is not None:
            fields = {"poll": poll.poll_id, "attempt": secret.attempt, "step": secret.step.value, "data": data}
            yield self._publish(validation.tx, TRUSTEE, fields)

    def make_message(self, tx: Transaction, step: TrusteeStep, own_id: bytes) -> bytes | None:
        """Return this trustee's data for a step and store its secrets, or None if secrets or ballots are missing."""
        poll_id = step.poll.poll_id
        stored = trustee_secrets.load_secrets(tx).get(step.poll.poll_id)
        if stored is None and step.secret.step is SecretStep.KEYS:
            stored = TrusteeSecret(step.secret.attempt, self._random_bytes(SEED_BYTES))
        if stored is None:
            return None
        if step.secret.step is SecretStep.DECRYPT:
            ballots = load_counted_ballots(tx, step.poll) if stored.key_share else None
            return None if ballots is None else step.make_decryption(stored.key_share, ballots)
        data, key_share = step.make_key_message(own_id, stored.seed) or (None, b"")
        if data is not None:
            trustee_secrets.save_secret(tx, poll_id, stored._replace(key_share=key_share))
        return data

    def iter_step_actions(self, validation: ValidationContext) -> Iterator[Action]:
        """Yield an action for each step that the next block can end."""
        return for_each_poll(validation, list_waiting_polls(validation.state), partial(self._end_step, validation))

    def _end_step(self, validation: ValidationContext, poll: PollState) -> Iterator[Action]:
        step = self._board.load_step(validation.tx, poll, validation.state)
        if step is None:
            return
        messages = self._board.get_messages(validation.tx, poll)
        try:
            action = step.build_action(messages, is_overdue=step.secret.deadline_ms <= validation.now_ms)
        except ProtocolError as error:  # Takes a false count and a threshold of lying trustees.
            log.error("Cannot decrypt poll %s: %s", poll.poll_id.hex()[:8], error)
            return
        if action is not None:
            yield action

    def can_accept(self, validation: ValidationContext, action: Action) -> bool:
        """Return whether a proposed action is right, and gives up on no trustee whose message this node holds."""
        if not self._board.check_action(validation.tx, validation.state, action):
            return False
        poll = validation.state.polls[action["poll"]]
        step = self._board.load_step(validation.tx, poll, validation.state)
        assert step is not None, "the action was checked against it"
        found = (
            self._board.find_message(validation.tx, poll.poll_id, message_id) for _, message_id in action["messages"]
        )
        named = {message.member_id: message for message in filter(None, found)}
        return step.build_action(named, is_overdue=False) == action or (
            step.build_action(self._board.get_messages(validation.tx, poll) | named, is_overdue=True) == action
        )

    def check_certificate(self, validation: ValidationContext, certificate: FinalityCertificate) -> None:
        """Raise ProtocolError (wrong_count) if a signed key or totals contradict the trustee messages held here."""
        for action in _iter_step_actions(certificate):
            has_result = "keys" in action or "totals" in action
            if has_result and self._board.check_action(validation.tx, validation.state, action) is False:
                raise ProtocolError(RejectionReason.WRONG_COUNT, "the trustees' messages produce a different result")

    def on_finalized(
        self, validation: ValidationContext, certificate: FinalityCertificate, before: CoopState, own_id: bytes
    ) -> None:
        """Archive the trustee messages that blocks have named, and erase unused secrets. Call before pruning."""
        secrets = [poll.secret for poll in before.polls.values() if poll.secret is not None]
        named_ids = {message_id for secret in secrets for ids in secret.message_ids for message_id in ids}
        for action in _iter_step_actions(certificate):
            named_ids.update(message_id for _, message_id in action["messages"])
            if action["step"] == SecretStep.DECRYPT and "totals" not in action:
                validation.tx.poll_archive.delete_statements(action["poll"], BALLOT)
                missed_counts.forget_missed_count(validation.tx, action["poll"])
        for item in validation.tx.gossip_items.list_by_topic(TRUSTEE_TOPIC) if named_ids else ():
            if item.item_id in named_ids:
                message = statements.decode_statement(item.data)
                validation.tx.poll_archive.add_statements(message.fields["poll"], [message])
        trustee_secrets.erase_unused_secrets(validation.tx, validation.state, own_id)
        self.reset_cache()


def _iter_step_actions(certificate: FinalityCertificate) -> Iterator[Action]:
    return (action for block in certificate.blocks for action in block.actions if action["kind"] == "trustees")
