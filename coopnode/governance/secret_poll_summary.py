"""The entries of the minutes about a secret poll's trustees."""

from __future__ import annotations

from coopnode.governance import labels
from coopnode.governance.labels import Phrase, make_phrase
from coopnode.protocol.governance.actions import Action
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.secret_ballots.progress import SecretStep


def describe_trustee_action(action: Action, before: PollState, after: PollState | None) -> Phrase | None:
    """Describe a `trustees` action other than the decryption, or return None if it is routine."""
    if after is None:
        return None
    title, secret = labels.quote_text(before.proposal.fields["title"]), before.require_secret()
    if "keys" in action:
        return make_phrase(
            "{title}: the key for the secret ballots is ready. It takes {threshold} of these trustees to decrypt: "
            "{members}. Voting is from {opens:datetime} to {closes:datetime}.",
            title=title,
            threshold=secret.threshold,
            members=labels.join_members(secret.trustees),
            opens=after.opens_at_ms,
            closes=after.closes_at_ms,
        )
    if "faulty" in action:
        return make_phrase(
            "{title}: the trustee {member} sent a false message and is excluded. A new key is made.",
            title=title,
            member=action["faulty"],
        )
    if after.require_secret().attempt == secret.attempt:
        return None
    answered = {author for author, _ in action["messages"]}
    silent = labels.join_members([member for member in secret.trustees if member not in answered])
    if secret.step is SecretStep.DECRYPT:
        return make_phrase(
            "{title}: too few trustees decrypted the totals in time (missing: {members}). The ballots are void, and "
            "the vote is held again with a new key.",
            title=title,
            members=silent,
        )
    return make_phrase(
        "{title}: a new key is made without the trustees who missed the deadline: {members}.",
        title=title,
        members=silent,
    )
