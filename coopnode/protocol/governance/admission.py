"""Validation of membership applications, invitations and attestations (that someone meets a membership criterion).

Used for admission both by invitation and by vote. See protocol/spec/core.md §7.2 and consensus.md.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace

from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import parameters, statements
from coopnode.protocol.governance.blocks import resolve_identities
from coopnode.protocol.governance.invitation import has_proof
from coopnode.protocol.governance.state import ACTIVE, ASSOCIATE, NEWCOMER, AttestationEntry, CoopState, MemberEntry
from coopnode.protocol.limits import ADMISSION_GRACE_MS, MAX_ATTESTED_NON_MEMBERS

PROOF_SINCE_VERSION = 2
"""The rules version from which an admission needs the proof of its invitation's secret."""


def verify_application(data: bytes, state: CoopState) -> tuple[MemberIdentity, statements.SignedStatement]:
    """Decode and verify an application, and return the applicant's identity with it.

    Raises ProtocolError (unknown_author, identity_frozen), or bad_action for anyone already on the roster. Former
    members can only be reinstated by vote.
    """
    application = statements.decode_statement_as(data, statements.APPLICATION)
    identity = resolve_identities(application.fields["log"]).get(application.member_id)
    if identity is None:
        raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "the application does not include the applicant's identity")
    if identity.is_frozen:
        # A block cannot resolve the identity fork of someone who is not on the roster.
        raise ProtocolError(RejectionReason.IDENTITY_FROZEN, "the applicant's identity has two conflicting key changes")
    statements.verify_statement(application, state.coop_id, identity)
    if application.member_id in state.members:
        raise ProtocolError(RejectionReason.BAD_ACTION, "the applicant is already on the roster")
    return identity, application


def check_invitation(
    data: bytes, application: statements.SignedStatement, state: CoopState, get_identity: statements.IdentityLookup
) -> statements.SignedStatement:
    """Verify that the signed invitation in `data` is valid for a membership application, and return it decoded.

    The inviter may be a new member who cannot vote yet. Raises ProtocolError if the invitation is unusable
    (invitation_void) or its signature is invalid.
    """
    invitation = statements.decode_statement_as(data, statements.INVITATION)
    inviter = state.members.get(invitation.member_id)
    if inviter is None or inviter.status not in (ACTIVE, NEWCOMER) or inviter.suspended_until_ms:
        raise ProtocolError(RejectionReason.INVITATION_VOID, "the invitation was not issued by an active member")
    if state.rules_version >= 2 and not state.is_vouched_for(inviter.member_id):
        raise ProtocolError(RejectionReason.INVITATION_VOID, "the inviter still lacks two members' support")
    state.verify_statement(invitation, get_identity)
    if application.fields["invitation"] != invitation.slot:
        raise ProtocolError(RejectionReason.INVITATION_VOID, "the application refers to a different invitation")
    if invitation.fields.get("revoked"):
        raise ProtocolError(RejectionReason.INVITATION_VOID, "the invitation has been revoked")
    until_ms = invitation.fields["until_ms"]
    is_timely = application.revision // 1_000 <= until_ms
    if state.time_ms > (get_last_admission_ms(invitation, state) if is_timely else until_ms):
        raise ProtocolError(RejectionReason.INVITATION_VOID, "the invitation has expired")
    if state.invitation_uses.get(invitation.slot, 0) >= invitation.fields["uses"]:
        raise ProtocolError(RejectionReason.INVITATION_VOID, "the invitation has no uses left")
    if state.rules_version >= PROOF_SINCE_VERSION:
        check_proof(invitation, application, state)
    return invitation


def get_last_admission_ms(invitation: statements.SignedStatement, state: CoopState) -> int:
    """Return the latest time of a block that admits someone who applied before the invitation expired.

    Since rules version 2, an application outlasts a stall. Applicants can backdate theirs, so the node that receives
    one also checks the expiry by its own clock.
    """
    return int(invitation.fields["until_ms"]) + (ADMISSION_GRACE_MS if state.rules_version >= 2 else 0)


def check_proof(
    invitation: statements.SignedStatement, application: statements.SignedStatement, state: CoopState
) -> None:
    """Raise ProtocolError (invitation_void) unless the applicant proves to have the invitation's secret.

    Under rules version 1 a block is valid without the proof, so nodes call this before they relay an application or
    vote for its block. They then exempt inviters who have yet to upgrade, whose invitations have no secret.
    """
    version = max(state.rules_version, state.get_supported_version(invitation.member_id))
    if version >= PROOF_SINCE_VERSION and not has_proof(application, invitation, state.coop_id):
        raise ProtocolError(
            RejectionReason.INVITATION_VOID,
            "the invitation lacks its secret; ask a member with coopnode 0.4 or later for a new one",
        )


def apply_attestations(state: CoopState, data: Iterable[bytes], get_identity: statements.IdentityLookup) -> CoopState:
    """Return the co-op state with new attestations that members meet a membership criterion.

    Raises ProtocolError if one is invalid.
    """
    for attestation in (statements.decode_statement_as(encoded, statements.ATTESTATION) for encoded in data):
        check_attestation(attestation, state)
        state.verify_statement(attestation, get_identity)
        key = attestation.fields["about"], attestation.fields["criterion"]
        others = [existing for existing in state.attested.get(key, ()) if existing.attester_id != attestation.member_id]
        if attestation.fields["until_ms"]:  # 0 revokes the attester's earlier attestation.
            others.append(AttestationEntry(attestation.member_id, attestation.fields["until_ms"]))
        attested = {**state.attested, key: tuple(sorted(others, key=lambda existing: existing.attester_id))}
        if not others:
            del attested[key]
        state = replace(state, attested=attested)
    return state


def check_attestation(attestation: statements.SignedStatement, state: CoopState) -> None:
    """Validate a member's attestation that someone meets a membership criterion, without checking its signature.

    The subject may be a non-member, such as an applicant, but each member can attest for only a limited number of
    those. Raises ProtocolError (not_entitled, unknown_criterion, bad_action).
    """
    subject_id = attestation.fields["about"]
    if not state.is_active(attestation.member_id) or attestation.member_id == subject_id:
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "only another active member can attest for a member")
    if attestation.fields["criterion"] not in parameters.get_criteria(state.policy):
        raise ProtocolError(
            RejectionReason.UNKNOWN_CRITERION, f"criterion '{attestation.fields['criterion']}' has not been adopted"
        )
    if not attestation.fields["until_ms"]:
        return
    if attestation.fields["until_ms"] <= state.time_ms:
        raise ProtocolError(RejectionReason.BAD_ACTION, "the attestation has expired")
    if subject_id not in state.members:
        attester_id = attestation.member_id
        attested_ids = {
            member_id
            for (member_id, _), entries in state.attested.items()
            if any(entry.attester_id == attester_id for entry in entries)
        }
        if len(attested_ids - state.members.keys() - {subject_id}) >= MAX_ATTESTED_NON_MEMBERS:
            raise ProtocolError(
                RejectionReason.BAD_ACTION, f"a member can attest for at most {MAX_ATTESTED_NON_MEMBERS} non-members"
            )


def admit_member(
    state: CoopState, identity: MemberIdentity, application: statements.SignedStatement, sponsor: bytes
) -> CoopState:
    """Return the state with the applicant added. Raises ProtocolError (criteria_unmet)."""
    if parameters.get_int_parameter(state.policy, "attesters"):
        for criterion in parameters.get_criteria(state.policy):
            if not state.meets_criterion(identity.member_id, criterion, state.time_ms):
                raise ProtocolError(
                    RejectionReason.CRITERIA_UNMET, f"the applicant does not have enough attestations for '{criterion}'"
                )
    entry = MemberEntry(
        member_id=identity.member_id,
        status=ASSOCIATE if application.fields.get("associate") else NEWCOMER,
        identity_id=identity.current.statement_id,
        key=identity.current.key,
        epoch=identity.current.epoch,
        sponsor=sponsor,
        since_slot=state.slot,
        since_ms=state.time_ms,
    )
    log = ((identity.member_id, statement) for statement in identity.log)
    state = state.with_member(entry).with_name(identity.member_id, application.fields["name"])
    state = state.with_assumed_version([identity.member_id])
    return replace(state, new_identity_statements=(*state.new_identity_statements, *log))


def record_invitation_use(state: CoopState, invitation: statements.SignedStatement) -> CoopState:
    """Return the state with the invitation's use count incremented."""
    uses: Mapping[bytes, int] = {
        **state.invitation_uses,
        invitation.slot: state.invitation_uses.get(invitation.slot, 0) + 1,
    }
    return replace(state, invitation_uses=uses)
