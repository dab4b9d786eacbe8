"""Operations to found or join a successor co-op, and to read the predecessor's records."""

from __future__ import annotations

import asyncio

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError, truncate_input
from coopnode.modules.succession import handover
from coopnode.modules.succession.rpc_schemas import (
    CreateSuccessor,
    GetPredecessorFile,
    JoinSuccessor,
    ListPredecessorFiles,
    PlannedSuccession,
    PredecessorFile,
    PredecessorFileList,
)
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p import join
from coopnode.node.state.context import NodeContext
from coopnode.node.state.genesis import sign_sole_genesis
from coopnode.node.state.host import NodeHost
from coopnode.node.state.local_coop_state import LocalCoopView, coop_from_genesis, require_supported_rules
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.state.rpc import mutation, node_operation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto.identity import MemberIdentity, resolve_identity
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import blocks, parameters, versions
from coopnode.protocol.governance.blocks import CoopGenesis
from coopnode.protocol.governance.invitation import InvitationCode

ADMISSION_PARAMETERS = ("admission", "attesters")
"""Reset to their defaults: a successor starts with one member, who can neither hold a vote nor find attesters."""


def create_successor(tx: Transaction, context: NodeContext, request: CreateSuccessor) -> PlannedSuccession:
    """Sign the genesis of a successor and schedule the move to it."""
    _check_can_move(context)
    coop = context.require_coop()
    state = coop.state
    policy = {name: value for name, value in state.policy.items() if name not in ADMISSION_PARAMETERS}
    if versions.is_left_behind(state):
        policy[parameters.RULES_VERSION] = versions.SUPPORTED_VERSION
    try:
        genesis = sign_sole_genesis(
            context.keys,
            context.env,
            request.name.strip() or state.name,
            founder_name=context.get_trading_names(tx).screen_name(context.config.name, context.member_id),
            policy=policy,
            rules=state.charter,
            predecessors=(*coop.genesis.predecessors, coop.coop_id),
        )
    except ProtocolError as error:
        raise InvalidInputError("Cannot create the co-op: {detail}.", detail=error.detail) from error
    return _schedule(tx, context, genesis, None)


async def fetch_successor(context: NodeContext, request: JoinSuccessor) -> tuple[CoopGenesis, InvitationCode]:
    """Download and verify the genesis that an invitation names. Pass the result to `join_successor`."""
    _check_can_move(context)
    return await join.fetch_genesis(context, request.invitation)


def join_successor(
    tx: Transaction, context: NodeContext, genesis: CoopGenesis, invitation: InvitationCode
) -> PlannedSuccession:
    """Schedule the move to a successor. Raises InvalidInputError unless members of this co-op founded it as such."""
    coop = context.require_coop()
    if genesis.coop_id == coop.coop_id:
        raise InvalidInputError("This invitation is for the co-op that you already belong to.")
    if coop.coop_id not in genesis.predecessors or genesis.origin_id != coop.origin_id:
        raise InvalidInputError("'{name}' is not a successor of your co-op. Nothing has changed.", name=genesis.name)
    require_supported_rules(coop_from_genesis(genesis).state)
    # An indirect successor can have been founded by someone who joined after this node was left behind.
    if genesis.predecessors[-1] == coop.coop_id and not all(
        coop.state.is_member(founder.member_id) for founder in genesis.founders
    ):
        raise InvalidInputError("'{name}' was not founded by a member of your co-op.", name=genesis.name)
    if not all(_has_signed_with_current_key(founder, genesis, coop) for founder in genesis.founders):
        raise InvalidInputError(
            "'{name}' was not signed with its founder's current key, so it may have been created with a stolen one. "
            "Ask the founder in person. Nothing has changed.",
            name=genesis.name,
        )
    if invitation.statement.fields["until_ms"] < context.env.now_ms():
        raise InvalidInputError("The invitation has expired. Ask for a new one.")
    return _schedule(tx, context, genesis, invitation)


def _has_signed_with_current_key(founder: MemberIdentity, genesis: CoopGenesis, coop: LocalCoopView) -> bool:
    """Return whether a founder whom this co-op knows signed with their latest key, which may be new to this node."""
    entry = coop.state.members.get(founder.member_id)
    if entry is None:
        return True
    known = coop.identities[founder.member_id]
    try:
        identity = resolve_identity([*known.log, *known.branches, *founder.log], founder.member_id, entry.identity_id)
        blocks.verify_founder_key(genesis, founder.member_id, identity.current.key)
    except ProtocolError:
        return False
    return not identity.is_frozen


def _check_can_move(context: NodeContext) -> None:
    """Raise NodeError if the member's catalog or identity cannot be carried over."""
    context.require_member()
    if context.publisher.phase is PublisherPhase.MERGING:
        raise NodeError("This node is still recovering its catalog from other members. Try again when it has finished.")
    try:
        identity = blocks.resolve_identities(context.keys.identity_log)[context.member_id]
    except ProtocolError:
        identity = None
    if identity is None or identity.current.key != context.keys.identity.current.key:
        raise NodeError(
            "Your key was replaced by a vote of this co-op, which a successor cannot verify. Export your products, "
            "set up a new node and join the successor with it."
        )


def _schedule(
    tx: Transaction, context: NodeContext, genesis: CoopGenesis, invitation: InvitationCode | None
) -> PlannedSuccession:
    handover.schedule_handover(tx, genesis, invitation)
    policy = context.require_state().policy
    return PlannedSuccession(
        coop=genesis.name,
        coop_id=genesis.coop_id.hex(),
        founder_name=CatalogReader(tx, context).get_member_name(genesis.founders[0].member_id),
        relaxes_admission=parameters.get_choice_parameter(policy, "admission") == "vote"
        or parameters.get_int_parameter(policy, "attesters") > 0,
    )


def list_predecessor_files(tx: Transaction, context: NodeContext, request: ListPredecessorFiles) -> PredecessorFileList:
    """List the archived records."""
    return PredecessorFileList(tx.predecessors.list_paths())


def get_predecessor_file(tx: Transaction, context: NodeContext, request: GetPredecessorFile) -> PredecessorFile:
    """Return an archived file. Raises NotFoundError."""
    data = tx.predecessors.get_file(request.path)
    if data is None:
        raise NotFoundError("The archive has no file named '{path}'.", path=truncate_input(request.path))
    return PredecessorFile(data)


def join_offline(context: NodeContext, request: JoinSuccessor) -> PlannedSuccession:
    """Join a successor while no node is running."""
    return context.write(join_successor, context, *asyncio.run(fetch_successor(context, request)))


async def _join_on_node(node: NodeHost, request: JoinSuccessor) -> PlannedSuccession:
    fetched = await fetch_successor(node.context, request)
    return await node.write(join_successor, node.context, *fetched)


OPERATIONS = (
    node_operation(JoinSuccessor, _join_on_node),
    mutation(CreateSuccessor, create_successor),
    query(ListPredecessorFiles, list_predecessor_files),
    query(GetPredecessorFile, get_predecessor_file),
)
