"""Requests and results of the RPC operations on the co-op, its members and this member's keys."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.inputs import Input, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.schemas import MemberSchema
from coopnode.node.governance.schemas import MembershipSchema, TellersResponse

# Creating and joining a co-op


class CreatedCoop(Struct):
    """A new co-op and its founder."""

    coop: str
    coop_id: str
    member: str


class CreateCoop(RpcRequest[CreatedCoop], tag="coop.create"):
    """Create a co-op with this member as its founder."""

    permission = Permission.GOVERNANCE_VOTE
    name: str
    charter: str = "worker"


class CreatedInvitation(Struct):
    """A new invitation."""

    invitation: str
    uses: int
    days: int
    endpoints: list[str]
    admission: str
    """How the co-op admits members: "invitation" or "vote"."""
    warning: Message | None
    """Why the recipient may be unable to use the invitation."""


class CreateInvitation(RpcRequest[CreatedInvitation], tag="coop.invite"):
    """Create an invitation. It leads to `endpoints`, by default this node's URLs, and to other members."""

    permission = Permission.GOVERNANCE_VOTE
    uses: Annotated[int, Input("Number of businesses", limits=(1, 100))] = 1
    days: Annotated[int, Input("Days until it expires", limits=(1, 366))] = 14
    endpoints: list[str] | None = None


class OpenInvitation(Struct):
    """One of this member's invitations that is neither expired nor used up."""

    id: str
    invitation: str
    """The code to send; empty if this node lacks its secret, as for an invitation made by release 0.3."""
    created_at_ms: int
    expires_at_ms: int
    uses: int
    used: int
    is_revoked: bool


class InvitationList(Struct):
    """The member's invitations, newest first."""

    invitations: list[OpenInvitation]


class ListInvitations(RpcRequest[InvitationList], tag="coop.invitations"):
    """List this member's invitations. Their codes lead where a new one's would, or nowhere if `endpoints` is []."""

    permission = Permission.GOVERNANCE_VOTE
    endpoints: list[str] | None = None


class RevokedInvitation(Struct):
    """An invitation that admits nobody any more."""

    id: str


class RevokeInvitation(RpcRequest[RevokedInvitation], tag="coop.revoke_invitation"):
    """Revoke an invitation. Members that it has already admitted stay."""

    permission = Permission.GOVERNANCE_VOTE
    id: str


class JoinResult(Struct):
    """The co-op that this node has joined or applied to."""

    coop: str
    coop_id: str
    member_count: int
    block: int
    state: Literal["member", "applied", "left"]
    admission: str
    reconnected: list[str] = []
    """If this node was already a member, the addresses at which others have answered."""
    addresses: list[str] = []
    """Other members' addresses, for the recovery sheet."""
    is_for_orders_only: bool = False
    """Whether this member or the one who answered has left, so that the nodes only exchange messages."""


class JoinCoop(RpcRequest[JoinResult], tag="coop.join"):
    """Join a co-op using an INVITATION from a member, or reconnect to yours.

    To reconnect, any invitation of your co-op will do, even an old one, and so will a member's address.
    """

    permission = Permission.GOVERNANCE_VOTE
    is_long_running = True

    invitation: str
    associate: Annotated[bool, Option("Join as a non-voting associate.")] = False
    """Whether to apply without voting rights."""


class ReconnectToCoop(RpcRequest[JoinResult], tag="coop.reconnect"):
    """Do what `JoinCoop` does for a member. This changes no membership, so it needs no right to vote."""

    permission = Permission.SETTINGS_WRITE
    is_long_running = True

    invitation: str
    """Any invitation of the co-op, or a member's address."""


class CoopView(Struct):
    """The co-op's identity, policy and members."""

    coop: str
    coop_id: str
    block: int
    state_hash: str
    policy: dict[str, int | str]
    members: list[MemberSchema]


class GetCoop(RpcRequest[CoopView], tag="coop.show"):
    """Show the members and the sync state of their catalogs."""

    permission = Permission.GOVERNANCE_READ


# Membership


class MemberRoster(Struct):
    """All current and former members, in order of joining."""

    members: list[MembershipSchema]


class GetRoster(RpcRequest[MemberRoster], tag="coop.roster"):
    """Return the members and their status."""

    permission = Permission.GOVERNANCE_READ


class GetTellers(RpcRequest[TellersResponse], tag="coop.tellers"):
    """Return the tellers and the holders of other elected offices."""

    permission = Permission.GOVERNANCE_READ


class MembershipApplication(Struct):
    """A pending membership application."""

    member: str
    name: str
    updated_at_ms: int
    is_associate: bool
    invited_by: str | None
    unmet_criteria: list[str]
    similar_names: list[str]
    """Names of the members that the applicant's name resembles."""


class ApplicationList(Struct):
    """The pending applications, and how the co-op admits members."""

    admission: str
    applications: list[MembershipApplication]


class ListApplications(RpcRequest[ApplicationList], tag="coop.applications"):
    """List the pending membership applications."""

    permission = Permission.GOVERNANCE_READ


class AttestationView(Struct):
    """An attestation that a member meets a criterion."""

    member: str
    name: str
    criterion: str
    question: str
    until_ms: int


class AttestMember(RpcRequest[AttestationView], tag="coop.attest"):
    """Attest that a member or applicant meets a membership criterion."""

    permission = Permission.GOVERNANCE_VOTE
    member: str
    criterion: str
    until_ms: int
    """0 revokes the attestation."""
    reason: str = ""


class AvailableName(Struct):
    """A trading name that this member may use."""

    name: str


class CheckName(RpcRequest[AvailableName], tag="coop.check_name"):
    """Check that a trading name is not confusable with another member's."""

    permission = Permission.GOVERNANCE_READ
    name: str


class MembershipChange(Struct):
    """Acknowledges a change to this member's status or to their copy of the chain."""

    coop: str
    offices: list[str] = []
    """After a notice to leave, the elected offices that the member still has to hand over."""


class LeaveCoop(RpcRequest[MembershipChange], tag="coop.leave"):
    """Leave the co-op."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Asked to leave the co-op")
    reason: str = ""


class SupportMember(RpcRequest[MembershipChange], tag="coop.support"):
    """Support giving a vote to a new MEMBER whom someone else invited.

    Once the co-op is past its founding, a new member needs the support of two members to vote. The waiting period
    starts then.
    """

    permission = Permission.GOVERNANCE_VOTE

    member: str


class ObjectToMember(RpcRequest[MembershipChange], tag="coop.object"):
    """Have all members decide whether a new MEMBER gets a vote.

    This opens a poll, which needs no seconder. If it fails, the member keeps trading as an associate.
    """

    permission = Permission.GOVERNANCE_VOTE

    member: str


class RewindChain(RpcRequest[MembershipChange], tag="coop.rewind"):
    """Discard the minutes that were made while this computer's clock was ahead.

    Correct the clock first. Nodes with the right time never applied them. Orders and products are not affected.
    """

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Discarded minutes that were dated in the future")


class FollowOtherChain(RpcRequest[MembershipChange], tag="coop.follow"):
    """Replace this node's minutes with another member's, from the point at which they differ.

    Proposals and ballots that only this node's minutes had are submitted again. Orders and products are not affected.
    """

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Replaced the minutes with another member's")


class AcceptReconvening(RpcRequest[MembershipChange], tag="coop.accept_reconvening"):
    """Follow members who reconvened without you, although their dates look wrong."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Accepted that members reconvened without this shop")


class ReactivateMembership(RpcRequest[MembershipChange], tag="coop.reactivate"):
    """Get your vote back after being dormant, or cancel your notice to leave.

    A member becomes dormant, and cannot vote, after not voting for a long time. A member who is dormant only because
    their node was offline is reactivated automatically when it runs again.
    """

    permission = Permission.GOVERNANCE_VOTE


class CallToReconvene(RpcRequest[MembershipChange], tag="coop.reconvene"):
    """Sign a call to replace unresponsive tellers; it takes effect once enough members have signed one."""

    permission = Permission.GOVERNANCE_VOTE


# Keys

KeyState = Literal["valid", "unconfirmed", "pending", "contested", "replaced"]
"""Whether the co-op accepts a key. "pending" awaits a vote; "contested" conflicts with another rotation."""


class KeyClaim(Struct):
    """A member's request to have a new key recognized, which another member puts to a vote."""

    text: str
    fingerprint: str


class KeyStatus(Struct):
    """The node's signing key and whether the co-op accepts it."""

    member: str
    key: str
    epoch: int
    state: KeyState
    claim: KeyClaim | None
    """The request to put to a vote, if the members must approve this key or a new recovery sheet."""
    sheet_notice: str | None = None
    """What the replacement of the recovery sheet is waiting for, if one is not finished."""


class GetKey(RpcRequest[KeyStatus], tag="key.show"):
    """Show whether the co-op accepts this node's key."""

    permission = Permission.SECURITY_WRITE


class RotatedKey(Struct):
    """A new signing key."""

    epoch: int
    key: str
    recovery_key: str | None
    """The new recovery key, if the old one was used."""


class RotateKey(RpcRequest[RotatedKey], tag="key.rotate"):
    """Rotate the signing key. With the recovery key, also replace the rotation and recovery keys."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Replaced the shop's signing key")
    recovery_key: str | None = None
    passphrase: str | None = None


class KeyEncryption(Struct):
    """Whether the key file is encrypted."""

    is_encrypted: bool


class SetKeyPassphrase(RpcRequest[KeyEncryption], tag="key.protect"):
    """Encrypt the key file with `new_passphrase`, or decrypt it if that is None."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Changed the key file's passphrase")
    passphrase: str | None = None
    new_passphrase: str | None = None


class RecoverySheet(Struct):
    """The contents of the printable recovery key sheet. Its co-op fields are empty before joining one."""

    name: str
    member: str
    recovery_key: str
    coop: str = ""
    coop_id: str = ""
    own_addresses: list[str] = []
    addresses: list[str] = []
    """Those of a few other members."""


class GetRecoverySheet(RpcRequest[RecoverySheet], tag="key.recovery_sheet"):
    """Verify a recovery key and return the contents of the printable sheet for it."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Exported the recovery sheet")
    recovery_key: str


class RequestedSheet(RecoverySheet):
    """A new recovery sheet. It opens the backups made from now on."""

    notice: str = ""
    """When it replaces the lost one, in one sentence."""
    claim: KeyClaim | None = None
    """The request for another member to propose, if this one cannot."""
    needs_restart: bool = False
    """Whether the member ID has changed, so that a running node must restart at once."""


class ReplaceRecoverySheet(RpcRequest[RequestedSheet], tag="key.replace_sheet"):
    """Ask for a new recovery sheet in place of a lost one. The shop keeps its keys and data."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Asked for a new recovery sheet")
    passphrase: str | None = None


class RecoveredIdentity(RecoverySheet):
    """The result of recovering a member's keys, including the new recovery key."""

    claim: KeyClaim | None = None
    """The request to put to a vote, if the members must approve the new keys."""


class RecoverKeys(RpcRequest[RecoveredIdentity], tag="key.recover"):
    """Create new keys for a member who has lost their node. Works only while the node is stopped."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Replaced the shop's signing key")
    invitation: str
    member: str
    """A name or ID."""
    passphrase: str | None = None
    recovery_key: str | None = None
    """Without it, the members must approve the new keys by vote."""
