"""The ballots of a secret poll: encrypting, verifying and adding them up. See protocol/spec/secret-ballots.md."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Sequence
from functools import lru_cache
from typing import Any

from coopnode.protocol.crypto.belenios import ballots as encrypted_ballots
from coopnode.protocol.crypto.belenios import election as questions
from coopnode.protocol.crypto.belenios import tally as encrypted_tally
from coopnode.protocol.crypto.belenios.ballots import BallotOwner
from coopnode.protocol.crypto.belenios.election import Election, Question
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import tally
from coopnode.protocol.governance.polls import PollState, check_ballot
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.governance.tally import ABSTAIN, BallotChoice, CountResult
from coopnode.protocol.governance.tally.majority import NO, YES


def build_question(poll: PollState) -> Question:
    """Return a secret poll's question. Options are numbered, so that an export does not name the candidates."""
    if poll.question.method == "approval":
        return questions.make_approval_question([f"option {index + 1}" for index in range(poll.question.option_count)])
    values = poll.require_secret().values
    return questions.make_histogram_question(values) if values else questions.make_yes_no_question()


def build_election(poll: PollState, coop_id: bytes) -> Election:
    """Return the election of a secret poll whose key is pinned."""
    return Election(coop_id, poll.poll_id, build_question(poll), poll.require_secret().public_key)


def encrypt_choice(
    poll: PollState, coop_id: bytes, choice: BallotChoice, owner: BallotOwner, seed: bytes
) -> dict[str, Any]:
    """Return the fields of a secret ballot, valid only in a statement with the `owner`'s epoch and revision.

    `seed` is 32 fresh random bytes, which can decrypt the ballot and must not be kept. Raises ProtocolError
    (wrong_choice).
    """
    tally.check_choice(poll.question, choice)
    selected: Sequence[int] | None = None
    if isinstance(choice, list | tuple):
        selected = choice
    elif choice != ABSTAIN:
        selected = [index for index, answer in enumerate(_list_answers(poll)) if answer == choice]
    election = build_election(poll, coop_id)
    ballot = encrypted_ballots.make_ballot(election, owner, selected, seed)
    return {"proposal": poll.poll_id, "election": _hash_election(election), "choice": ballot}


def check_election(ballot: SignedStatement, poll: PollState, coop_id: bytes) -> None:
    """Raise ProtocolError (superseded) if a ballot was encrypted for another key or question than the poll's."""
    if ballot.fields.get("election") != _hash_election(build_election(poll, coop_id)):
        raise ProtocolError(RejectionReason.SUPERSEDED, "the ballot is for another election key; cast it again")


def verify_ballot(ballot: SignedStatement, poll: PollState, coop_id: bytes) -> None:
    """Verify every point and proof of a ballot if its poll is secret. Takes about 1 ms for each answer.

    Call this once, before a ballot is stored; counting relies on it. Raises ProtocolError.
    """
    if poll.secret is not None:
        check_ballot(ballot, poll)
        owner = BallotOwner(ballot.member_id, ballot.epoch, ballot.revision)
        encrypted_ballots.check_ballot(build_election(poll, coop_id), owner, ballot.fields["choice"])


def drop_shared_credentials(ballots: Sequence[SignedStatement]) -> list[SignedStatement]:
    """Return one poll's countable ballots without the secret ones whose credential another voter has used too."""
    credentials = [
        encrypted_ballots.get_credential(ballot.fields["choice"]) if "election" in ballot.fields else ballot.member_id
        for ballot in ballots
    ]
    uses = Counter(credentials)
    return [ballot for ballot, credential in zip(ballots, credentials, strict=True) if uses[credential] == 1]


def sum_ballots(poll: PollState, ballots: Sequence[SignedStatement]) -> bytes:
    """Return the encrypted sum of verified ballots, or b"" if they miss the quorum and must not be decrypted."""
    if len(ballots) < poll.quorum:
        return b""
    return _sum_ciphertexts(build_question(poll), tuple(ballot.fields["choice"] for ballot in ballots))


@lru_cache(maxsize=4)  # A teller needs the same sum to propose, accept, finalize and decrypt a count.
def _sum_ciphertexts(question: Question, ballots: tuple[bytes, ...]) -> bytes:
    return encrypted_tally.sum_ballots(question, ballots)


def count_totals(poll: PollState, totals: Sequence[int]) -> CountResult:
    """Return the result for the decrypted `totals`: the abstentions, then the ballots that selected each answer.

    Raises ProtocolError (wrong_count) if no set of the counted number of ballots has these totals.
    """
    question = build_question(poll)
    (abstentions, *counts) = totals
    cast_count = poll.require_secret().voter_count - abstentions
    if len(totals) != question.ciphertext_count or (
        max(counts) > cast_count if question.is_approval else sum(counts) != cast_count
    ):
        raise ProtocolError(RejectionReason.WRONG_COUNT, "no set of ballots could produce these totals")
    # These methods depend on the totals alone, so any ballots that have them give the same result as the real ones.
    choices: list[BallotChoice]
    if question.is_approval:
        approvals = [option for option, count in enumerate(counts) for _ in range(count)]
        # Outside an election, approving nothing is abstaining.
        empty: BallotChoice = ABSTAIN if poll.question.accepted is None else []
        choices = [approvals[index::cast_count] or empty for index in range(cast_count)]
    else:
        choices = [answer for answer, count in zip(_list_answers(poll), counts, strict=True) for _ in range(count)]
    return tally.count_choices(poll.question, [*choices, *[ABSTAIN] * abstentions])


def _list_answers(poll: PollState) -> Sequence[int | str]:
    return poll.require_secret().values or (YES, NO)


def _hash_election(election: Election) -> bytes:
    return hashlib.sha256(election.description.encode()).digest()
