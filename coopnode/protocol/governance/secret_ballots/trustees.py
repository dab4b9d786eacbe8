"""What the trustees of a secret poll publish, and the block action that follows from their messages.

`transcript` is always the data of the messages that blocks have named in this attempt: a list for each finished step,
ordered by trustee. See protocol/spec/secret-ballots.md.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cached_property, lru_cache
from typing import Any

from msgspec import Struct

from coopnode.protocol.crypto.belenios import key_generation, tally
from coopnode.protocol.crypto.belenios.group import POINT_BYTES
from coopnode.protocol.crypto.belenios.key_generation import KeyCeremony
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance.actions.poll_lifecycle import decode_voter_bitmap
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.secret_ballots import elections
from coopnode.protocol.governance.secret_ballots.progress import SecretProgress, SecretStep
from coopnode.protocol.governance.secret_ballots.secrecy import count_required_trustees
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement

TrusteeMessages = Mapping[bytes, SignedStatement]
"""At most one message of the current step from each member, by member ID."""


def check_message(message: SignedStatement, state: CoopState) -> None:
    """Check that a trustee message belongs to the current step of a poll, or that a block has named it.

    Its data is not checked: a false message is the evidence for excluding its author. Raises ProtocolError
    (unknown_proposal if it may be ahead of `state`; superseded, not_entitled, epoch_not_fenced).
    """
    fields = message.fields
    poll = state.polls.get(message.fields["poll"])
    secret = None if poll is None else poll.secret
    if secret is not None and secret.names_message(message.statement_id):
        return
    if secret is None and (poll is not None or fields["poll"] in state.outcomes):
        raise ProtocolError(RejectionReason.SUPERSEDED, "the poll has no trustees")
    steps = list(SecretStep)
    position = (fields["attempt"], steps.index(fields["step"]))
    if secret is None or position > (secret.attempt, steps.index(secret.step)):
        raise ProtocolError(RejectionReason.UNKNOWN_PROPOSAL, "the block that begins this step is not known yet")
    if position < (secret.attempt, steps.index(secret.step)):
        raise ProtocolError(RejectionReason.SUPERSEDED, "this step of the poll has ended")
    if message.member_id not in list_participants(secret, state):
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "only a trustee of the poll can send this message")
    state.check_key_epoch(message)


def list_participants(secret: SecretProgress, state: CoopState) -> tuple[bytes, ...]:
    """Return who publishes a message in the current step. Trustees keep their task when the tellers change."""
    return state.tellers if secret.step is SecretStep.KEYS else secret.trustees


class TrusteeStep(Struct, frozen=True, dict=True):
    """The current step of a secret poll, in which the trustees have something to do."""

    poll: PollState
    state: CoopState
    transcript: tuple[tuple[bytes, ...], ...]
    """Not needed for decryption."""

    @property
    def secret(self) -> SecretProgress:
        """The poll's progress."""
        return self.poll.require_secret()

    @cached_property
    def ceremony(self) -> KeyCeremony:
        """The trustees' keys, once the first step has ended."""
        return KeyCeremony(self.state.coop_id, self.poll.poll_id, self.secret.attempt, self.transcript[0])

    def make_key_message(self, member_id: bytes, seed: bytes) -> tuple[bytes, bytes] | None:
        """Return a trustee's message for this step of key generation and, in the last step, its key share.

        `seed` is the trustee's secret for the attempt. Returns None if it is not the one behind the published keys,
        as can happen after a restore from backup.
        """
        keys = key_generation.make_trustee_keys(seed)
        if self.secret.step is SecretStep.KEYS:
            return keys, b""
        index = self.secret.trustees.index(member_id)
        if keys != self.transcript[0][index]:
            return None
        if self.secret.step is SecretStep.COMMIT:
            return key_generation.make_commitment(self.ceremony, index, seed), b""
        if self.secret.step is SecretStep.DEAL:
            return key_generation.make_dealing(self.ceremony, index, seed, self.transcript[1]), b""
        arguments = self.ceremony, index, seed, self.transcript[2]
        if complaint := key_generation.find_complaint(*arguments):
            return complaint, b""
        return key_generation.make_verification_key(*arguments), key_generation.derive_key_share(*arguments)

    def make_decryption(self, key_share: bytes, ballots: Sequence[SignedStatement]) -> bytes | None:
        """Return a trustee's partial decryption, or None unless the counted sum is that of these verified ballots.

        They must be one for each counted voter, or one accomplice's ballots could make a quorum around a victim's.
        """
        if [ballot.member_id for ballot in ballots] != decode_voter_bitmap(self.secret.voted, self.poll):
            return None
        if elections.sum_ballots(self.poll, ballots) != self.secret.encrypted_sum:
            return None
        election = elections.build_election(self.poll, self.state.coop_id)
        return tally.make_partial_decryption(election, self.secret.encrypted_sum, key_share)

    def find_liar(self, message: SignedStatement) -> bytes | None:
        """Return whom a message exposes: its author if it is false, the dealer if it is a true complaint, or None."""
        secret = self.secret
        data = message.fields["data"]
        try:
            if secret.step is SecretStep.KEYS:
                key_generation.check_trustee_keys(data)
                return None
            index = secret.trustees.index(message.member_id)
            if secret.step is SecretStep.DECRYPT:
                election = elections.build_election(self.poll, self.state.coop_id)
                _check_decryption(election, secret.encrypted_sum, secret.verification_keys[index], data)
            elif secret.step is SecretStep.COMMIT:
                key_generation.check_commitment(self.ceremony, index, data)
            elif secret.step is SecretStep.DEAL:
                _check_dealing(self.ceremony, index, data, self.transcript[1])
            elif len(data) == key_generation.COMPLAINT_BYTES:
                return secret.trustees[key_generation.check_complaint(self.ceremony, index, data, self.transcript[2])]
            else:
                _check_verification_key(self.ceremony, index, data, self.transcript[2])
        except ProtocolError:
            return message.member_id
        return None

    def build_action(self, messages: TrusteeMessages, *, is_overdue: bool) -> dict[str, Any] | None:
        """Return the block action that ends this step, or None if it must wait for more messages."""
        secret = self.secret
        liars = {author: self.find_liar(messages[author]) for author in sorted(messages)}
        valid = [messages[author] for author, liar in liars.items() if liar is None]
        if secret.step is SecretStep.KEYS:
            return self._select_trustees(valid, is_overdue=is_overdue)
        if secret.step is SecretStep.DECRYPT:
            if len(valid) >= secret.threshold:
                return self._decrypt(valid[: secret.threshold])
        elif len(valid) < len(messages):
            author = next(author for author, liar in liars.items() if liar is not None)
            return self._make_action([messages[author]], faulty=liars[author])
        elif len(valid) == len(secret.trustees):
            return self._pin_keys(valid) if secret.step is SecretStep.CONFIRM else self._make_action(valid)
        return self._make_action(valid) if is_overdue else None

    def _select_trustees(self, valid: list[SignedStatement], *, is_overdue: bool) -> dict[str, Any] | None:
        """Take everyone who is not excluded. After the deadline, readmit just enough of the others for a quorum."""
        by_author = {message.member_id: message for message in valid}
        excluded = self.secret.excluded
        chosen = by_author.keys() - excluded
        needed = count_required_trustees(self.state)
        if is_overdue:
            chosen.update([member for member in excluded if member in by_author][: max(0, needed - len(chosen))])
        elif not set(self.state.tellers) <= chosen.union(excluded):
            return None
        return self._make_action([by_author[member] for member in sorted(chosen)]) if len(chosen) >= needed else None

    def _pin_keys(self, messages: list[SignedStatement]) -> dict[str, Any]:
        election_key = key_generation.derive_election_key(self.ceremony, self.transcript[2])
        verification_keys = [message.fields["data"][:POINT_BYTES] for message in messages]
        return self._make_action(messages, keys=[election_key, *verification_keys])

    def _decrypt(self, messages: list[SignedStatement]) -> dict[str, Any]:
        secret = self.secret
        question = elections.build_question(self.poll)
        partials = {secret.trustees.index(message.member_id): message.fields["data"] for message in messages}
        totals = tally.decrypt_totals(question, secret.encrypted_sum, partials, secret.voter_count)
        return self._make_action(messages, totals=[totals.abstentions, *totals.counts])

    def _make_action(self, messages: list[SignedStatement], **result: Any) -> dict[str, Any]:
        return {
            "kind": "trustees",
            "poll": self.poll.poll_id,
            "attempt": self.secret.attempt,
            "step": self.secret.step.value,
            "messages": [[message.member_id, message.statement_id] for message in messages],
            **result,
        }


# Each new message makes a teller judge the whole step again.
_check_dealing = lru_cache(maxsize=256)(key_generation.check_dealing)
_check_verification_key = lru_cache(maxsize=256)(key_generation.check_verification_key)
_check_decryption = lru_cache(maxsize=256)(tally.check_partial_decryption)
