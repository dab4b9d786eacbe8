"""Operations to create a co-op, show it and invite members."""

from __future__ import annotations

import msgspec

from coopnode.catalog.queries import CatalogReader
from coopnode.catalog.schemas import MemberSchema
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.i18n import Message
from coopnode.core.charter_presets import CHARTER_PRESETS
from coopnode.core.context import NodeContext
from coopnode.core.rpc import mutation, query
from coopnode.governance.members import rpc_schemas
from coopnode.p2p import join
from coopnode.p2p.address_policy import AddressKind, classify_url
from coopnode.protocol.governance import parameters, statements
from coopnode.protocol.governance.invitation import InvitationCode, format_invitation
from coopnode.storage import Transaction

MAX_INVITATION_DAYS = 366


def create_coop(tx: Transaction, context: NodeContext, request: rpc_schemas.CreateCoop) -> rpc_schemas.CreatedCoop:
    """Create a co-op with this member as its founder."""
    preset = CHARTER_PRESETS.get(request.charter)
    if preset is None:
        raise InvalidInputError(
            "Unknown charter '{charter}'. Choose one of: {choices}.",
            charter=request.charter,
            choices=", ".join(CHARTER_PRESETS),
        )
    context.create_coop(tx, request.name, preset)
    membership = context.require_membership()
    tx.post_commit.roster_changed = True
    return rpc_schemas.CreatedCoop(membership.roster.name, membership.coop_id.hex(), context.member_id.hex())


def create_invitation(
    tx: Transaction, context: NodeContext, request: rpc_schemas.CreateInvitation
) -> rpc_schemas.CreatedInvitation:
    """Create an invitation."""
    if not 1 <= request.days <= MAX_INVITATION_DAYS:
        raise InvalidInputError("An invitation must be valid for 1 to {limit} days.", limit=MAX_INVITATION_DAYS)
    if not 1 <= request.uses <= 100:
        raise InvalidInputError("An invitation must allow 1 to 100 uses.")
    urls = request.endpoints or get_own_endpoints(context)
    text = context.create_invitation(tx, request.uses, request.days, urls)
    admission = parameters.get_choice_parameter(context.require_roster().policy, "admission")
    return rpc_schemas.CreatedInvitation(text, request.uses, request.days, urls, admission, _check_urls(urls))


def list_invitations(
    tx: Transaction, context: NodeContext, request: rpc_schemas.ListInvitations
) -> rpc_schemas.InvitationList:
    """Return this member's invitations that are neither expired nor used up."""
    membership = context.require_membership()
    urls = tuple(get_own_endpoints(context) if request.endpoints is None else request.endpoints)
    invitations = [
        rpc_schemas.OpenInvitation(
            id=_get_invitation_id(statement),
            invitation=format_invitation(InvitationCode(membership.coop_id, statement, urls)),
            created_at_ms=statement.revision // 1_000,
            expires_at_ms=statement.fields["until_ms"],
            uses=statement.fields["uses"],
            used=membership.roster.invitation_uses.get(statement.slot, 0),
            is_revoked=bool(statement.fields.get("revoked")),
        )
        for statement in _load_own_invitations(tx, context)
    ]
    return rpc_schemas.InvitationList(sorted(invitations, key=lambda entry: (entry.is_revoked, -entry.created_at_ms)))


def revoke_invitation(
    tx: Transaction, context: NodeContext, request: rpc_schemas.RevokeInvitation
) -> rpc_schemas.RevokedInvitation:
    """Replace an invitation with its revocation (protocol/spec/identity.md section 3.1). Raises NotFoundError."""
    for statement in _load_own_invitations(tx, context):
        if _get_invitation_id(statement) == request.id:
            context.sign_statement(tx, statements.INVITATION, {**statement.fields, "revoked": True})
            return rpc_schemas.RevokedInvitation(request.id)
    raise NotFoundError(Message("There is no such invitation. It may have expired or been used up."))


def _load_own_invitations(tx: Transaction, context: NodeContext) -> list[statements.SignedStatement]:
    invitations, now_ms = tx.gossip_items.list_statements(statements.INVITATION.encode()), context.env.now_ms()
    return [item for item in invitations if item.member_id == context.member_id and item.fields["until_ms"] >= now_ms]


def _get_invitation_id(statement: statements.SignedStatement) -> str:
    return statement.slot.hex()[:12]


def _check_urls(urls: list[str]) -> Message | None:
    """Return a warning if none of an invitation's URLs can be reached from the internet."""
    kinds = set(map(classify_url, urls))
    if AddressKind.PUBLIC in kinds:
        return None
    scope = Message("on this machine") if kinds == {AddressKind.LOOPBACK} else Message("on the local network")
    return Message(
        "That address only works {scope}. To invite someone elsewhere, set port_mapping = \"on\" or 'public_url' in "
        "this node's settings first, or ask a reachable member to send the invitation.",
        scope=scope,
    )


async def join_coop(context: NodeContext, request: rpc_schemas.JoinCoop) -> rpc_schemas.JoinResult:
    """Apply for membership in a co-op.

    Cannot run in one transaction, because it alternates database writes with network requests.
    """
    await join.join_coop(context, request.invitation, associate=request.associate)
    membership = context.require_membership()
    return rpc_schemas.JoinResult(
        coop=membership.roster.name,
        coop_id=membership.coop_id.hex(),
        member_count=len(membership.roster.members),
        block=membership.preview_slot or membership.roster.slot,
        state="member" if context.is_member else "applied",
        admission=parameters.get_choice_parameter(membership.roster.policy, "admission"),
    )


def get_coop(tx: Transaction, context: NodeContext, request: rpc_schemas.GetCoop) -> rpc_schemas.CoopView:
    """Return the co-op's identity, policy and members."""
    membership = context.require_membership()
    return rpc_schemas.CoopView(
        coop=membership.roster.name,
        coop_id=membership.coop_id.hex(),
        block=membership.roster.slot,
        state_hash=membership.roster.state_hash.hex(),
        policy=dict(membership.roster.policy),
        members=msgspec.convert(CatalogReader(tx, context).list_members(include_hidden=True), list[MemberSchema]),
    )


def get_own_endpoints(context: NodeContext) -> list[str]:
    """Return the URLs at which other nodes can reach this one, according to its settings."""
    if context.config.hosting_url:  # new members contact our host, which is also in the co-op
        return [context.config.hosting_url]
    if context.config.public_url:
        return [context.config.public_url]
    if context.config.host in ("0.0.0.0", "::"):  # noqa: S104  # only compared, not bound
        raise InvalidInputError(
            "This node listens on all addresses, so its public address is unknown. Set 'public_url' in its "
            'settings, for example "http://192.168.1.20:8420".'
        )
    if context.config.port == 0:
        raise InvalidInputError(
            "This node uses a random port. Start it first, or set 'port' or 'public_url' in its settings."
        )
    return [f"http://{context.config.host}:{context.config.port}"]


OPERATIONS = (
    mutation(rpc_schemas.CreateCoop, create_coop),
    mutation(rpc_schemas.CreateInvitation, create_invitation),
    query(rpc_schemas.ListInvitations, list_invitations),
    mutation(rpc_schemas.RevokeInvitation, revoke_invitation),
    query(rpc_schemas.GetCoop, get_coop),
)
