"""Operations to create a co-op, show it and invite members."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal

import msgspec

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.i18n import Message
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import MemberSchema
from coopnode.node.governance.members import rpc_schemas
from coopnode.node.p2p import join, reconnect
from coopnode.node.p2p.address_policy import AddressKind, classify_url, filter_advertised_urls
from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.messaging.addresses_and_relays import get_contact, list_shareable_urls
from coopnode.node.p2p.query_forwarding import load_invitation_urls
from coopnode.node.state import invitation_secrets
from coopnode.node.state.charter_presets import CHARTER_PRESETS
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import parameters, statements
from coopnode.protocol.governance.invitation import InvitationCode, format_invitation
from coopnode.protocol.limits import MAX_ENDPOINTS

MAX_INVITATION_DAYS = 366
MAX_OTHER_ADDRESSES = 4
"""How many other members an invitation or a recovery sheet names. More would make the QR code hard to scan."""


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
    coop = context.require_coop()
    tx.post_commit.roster_changed = True
    return rpc_schemas.CreatedCoop(coop.state.name, coop.coop_id.hex(), context.member_id.hex())


def create_invitation(
    tx: Transaction, context: NodeContext, request: rpc_schemas.CreateInvitation
) -> rpc_schemas.CreatedInvitation:
    """Create an invitation."""
    if not 1 <= request.days <= MAX_INVITATION_DAYS:
        raise InvalidInputError("An invitation must be valid for 1 to {limit} days.", limit=MAX_INVITATION_DAYS)
    if not 1 <= request.uses <= 100:
        raise InvalidInputError("An invitation must allow 1 to 100 uses.")
    urls = _list_endpoints(tx, context, request.endpoints)
    text = context.create_invitation(tx, request.uses, request.days, urls)
    admission = parameters.get_choice_parameter(context.require_state().policy, "admission")
    warning = _check_urls(urls)
    if context.require_state().rules_version >= 2 and not context.require_state().is_vouched_for(context.member_id):
        warning = Message("This invitation admits nobody until two members support your own membership.")
    return rpc_schemas.CreatedInvitation(text, request.uses, request.days, urls, admission, warning)


def list_invitations(
    tx: Transaction, context: NodeContext, request: rpc_schemas.ListInvitations
) -> rpc_schemas.InvitationList:
    """Return this member's invitations that are neither expired nor used up."""
    coop = context.require_coop()
    urls = () if request.endpoints == [] else tuple(_list_endpoints(tx, context, request.endpoints))
    secrets = invitation_secrets.load_secrets(tx, context.keys)

    def format_code(statement: statements.SignedStatement) -> str:
        secret = secrets.get(statement.fields["nonce"])
        return format_invitation(InvitationCode(coop.coop_id, statement, urls, secret)) if secret else ""

    invitations = [
        rpc_schemas.OpenInvitation(
            id=_get_invitation_id(statement),
            invitation=format_code(statement),
            created_at_ms=statement.revision // 1_000,
            expires_at_ms=statement.fields["until_ms"],
            uses=statement.fields["uses"],
            used=coop.state.invitation_uses.get(statement.slot, 0),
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


def revoke_open_invitations(tx: Transaction, context: NodeContext) -> None:
    """Revoke all of this member's invitations. Raises NodeError if there are some and this node may not sign."""
    for statement in _load_own_invitations(tx, context):
        if not statement.fields.get("revoked"):
            context.sign_statement(tx, statements.INVITATION, {**statement.fields, "revoked": True})


def _load_own_invitations(tx: Transaction, context: NodeContext) -> list[statements.SignedStatement]:
    invitations = tx.gossip_items.list_statements(statements.INVITATION.encode())
    now_ms = context.env.now_ms()
    # An expired invitation still admits those who applied in time, so it must remain revocable.
    in_use = {item.fields["invitation"] for item in tx.gossip_items.list_statements(statements.APPLICATION.encode())}
    own = (item for item in invitations if item.member_id == context.member_id)
    return [item for item in own if item.fields["until_ms"] >= now_ms or item.slot in in_use]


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


async def join_coop(
    context: NodeContext, request: rpc_schemas.JoinCoop, host: PeerHost | None = None
) -> rpc_schemas.JoinResult:
    """Apply for membership in a co-op, or reconnect a member or applicant. *host* is the running node, if any.

    Cannot run in one transaction, because it alternates database writes with network requests. Raises NodeError.
    """
    verified = []
    if context.is_member or context.has_left or reconnect.is_address_for_known_coop(context, request.invitation):
        verified = await reconnect.reconnect(context, request.invitation, host)
        addresses = context.database.read(list_other_urls, context)
    else:
        addresses = await join.join_coop(context, request.invitation, associate=request.associate)
    coop = context.require_coop()
    admission_state: Literal["member", "applied"] = "member" if context.is_member else "applied"
    return rpc_schemas.JoinResult(
        coop=coop.state.name,
        coop_id=coop.coop_id.hex(),
        member_count=len(coop.state.current),
        block=coop.preview_slot or coop.state.slot,
        state="left" if context.has_left else admission_state,
        admission=parameters.get_choice_parameter(coop.state.policy, "admission"),
        reconnected=[address.url for address in verified],
        is_for_orders_only=context.has_left
        or (bool(verified) and all(coop.is_former_member(address.member_id or b"") for address in verified)),
        addresses=list(dict.fromkeys(addresses))[:MAX_OTHER_ADDRESSES],
    )


def get_coop(tx: Transaction, context: NodeContext, request: rpc_schemas.GetCoop) -> rpc_schemas.CoopView:
    """Return the co-op's identity, policy and members."""
    coop = context.require_coop()
    return rpc_schemas.CoopView(
        coop=coop.state.name,
        coop_id=coop.coop_id.hex(),
        block=coop.state.slot,
        state_hash=coop.state.state_hash.hex(),
        policy=dict(coop.state.policy),
        members=msgspec.convert(CatalogReader(tx, context).list_members(include_hidden=True), list[MemberSchema]),
    )


def list_own_urls(tx: Transaction, context: NodeContext) -> list[str]:
    """Return where other nodes can reach this one, by its settings or else as it last announced. May be empty."""
    config = context.config
    if config.hosting_url:  # new members contact our host, which is also in the co-op
        return [config.hosting_url]
    contact = get_contact(tx, context.member_id)
    announced: list[str] = [] if contact is None else contact.fields["endpoints"]
    url = config.public_url or f"http://{f'[{config.host}]' if ':' in config.host else config.host}:{config.port}"
    is_discovered = config.uses_port_mapping and bool(announced)
    if is_discovered or classify_url(url) is AddressKind.UNSPECIFIED or not (config.public_url or config.port):
        return announced
    return filter_advertised_urls([url], load_invitation_urls(tx))


def list_other_urls(tx: Transaction, context: NodeContext) -> list[str]:
    """Return the addresses of a few other members' nodes, best first."""
    return [] if context.coop is None else list_shareable_urls(tx, context)[:MAX_OTHER_ADDRESSES]


def _list_endpoints(tx: Transaction, context: NodeContext, own_urls: Sequence[str] | None) -> list[str]:
    """Return the URLs for an invitation: this node's, then other members', so that it works while this one is off."""
    others = list_other_urls(tx, context)
    own_urls = own_urls or list_own_urls(tx, context)
    if others:
        own_urls = filter_advertised_urls(own_urls, load_invitation_urls(tx))
    if urls := list(dict.fromkeys([*own_urls, *others])):
        return urls[:MAX_ENDPOINTS]
    if context.config.port == 0:
        raise InvalidInputError(
            "This node uses a random port. Start it first, or set 'port' or 'public_url' in its settings."
        )
    raise InvalidInputError(
        "This node listens on all addresses, so its public address is unknown. Set 'public_url' in its "
        'settings, for example "http://192.168.1.20:8420".'
    )


OPERATIONS = (
    mutation(rpc_schemas.CreateCoop, create_coop),
    mutation(rpc_schemas.CreateInvitation, create_invitation),
    query(rpc_schemas.ListInvitations, list_invitations),
    mutation(rpc_schemas.RevokeInvitation, revoke_invitation),
    query(rpc_schemas.GetCoop, get_coop),
)
