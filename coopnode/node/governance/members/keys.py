"""Operations to rotate, encrypt, inspect and recover the member's keys."""

from __future__ import annotations

from msgspec.structs import asdict, replace

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.i18n import _
from coopnode.node.catalog import member_names as catalog_member_names
from coopnode.node.governance import labels as governance_labels
from coopnode.node.governance import operator_alerts
from coopnode.node.governance.members import founding, rpc_schemas
from coopnode.node.p2p.messaging import keys as message_keys
from coopnode.node.state import destinations, fork_report, key_acceptance, keystore, sheet_replacement
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto import identity
from coopnode.protocol.crypto.identity import IdentityStatement, MemberIdentity
from coopnode.protocol.governance.charter import ADMISSION
from coopnode.protocol.limits import EPOCHS_PER_ERA, EPOCHS_PER_KEY

_WORKING_STATES = ("valid", "unconfirmed")


def rotate_keys(tx: Transaction, context: NodeContext, request: rpc_schemas.RotateKey) -> rpc_schemas.RotatedKey:
    """Replace the signing and rotation keys. With the recovery key, also replace that."""
    seed = None if request.recovery_key is None else keystore.parse_recovery_key(request.recovery_key)
    next_seed = None if seed is None else context.env.random_bytes(32)
    passphrase = _check_passphrase(context, request.passphrase)
    if context.coop is not None and context.publisher.is_awaiting_key_vote(context.coop):
        raise NodeError("The members have not approved your new key yet, so it cannot be rotated.")
    was_replaced = get_key(tx, context, rpc_schemas.GetKey()).state in ("replaced", "contested")
    known = _get_replicated_identity(context) or context.keys.identity
    if seed is None:
        _check_sheet_is_not_due(tx, context)
        epoch = _next_key_epoch(max(context.publisher.get_epoch(tx), known.current.epoch))
        new_keys = keystore.rotate_keys(_get_rotation_base(context.keys, known), epoch, context.env.random_bytes)
        message_keys.add_key(tx, context)  # so that an old disk opens no later message
    else:
        if was_restored_elsewhere(context):
            raise NodeError(
                "This shop was restored on another machine, which has newer data. Run this command there. To return "
                "to this machine, first stop the node and run `coopnode recover`."
            )
        new_keys = keystore.recover_keys(context.keys, known, context.env.random_bytes, seed, next_seed)
        for stolen_key in tx.relay.list_keys():  # senders encrypt their messages again
            tx.relay.delete_key(stolen_key.key_id)
    # Save the key file first: losing a key after announcing it would lock the member out.
    keystore.save_keys(context.data_dir.keys, new_keys, passphrase, context.env.random_bytes)
    context.rotate_key(tx, new_keys)
    if was_replaced:  # Only the operator knows whether a thief did that, or this shop before a rollback.
        fork_report.record_other_copy(tx, is_shut_out=seed is not None)
    current = new_keys.identity.current
    recovery_key = None if next_seed is None else keystore.format_recovery_key(next_seed)
    return rpc_schemas.RotatedKey(current.epoch, current.key.hex(), recovery_key)


def _check_sheet_is_not_due(tx: Transaction, context: NodeContext) -> None:
    """Raise NodeError if a new sheet may have taken effect unseen. A rotation would then lock this node out."""
    if context.coop is None or context.publisher.is_confirmed:
        return
    state = context.require_state()
    proposal = sheet_replacement.find_proposal(tx, state, include_withdrawn=True)  # It may have come too late.
    rule = state.charter[ADMISSION]
    if proposal is not None and context.env.now_ms() >= proposal.revision // 1_000 + rule.notice_ms + rule.window_ms:
        raise NodeError(
            "Your new recovery sheet may have taken effect meanwhile. Let the node connect to another member first."
        )


def replace_recovery_sheet(
    tx: Transaction, context: NodeContext, request: rpc_schemas.ReplaceRecoverySheet
) -> rpc_schemas.RequestedSheet:
    """Create a recovery key in place of a lost one. Backups use it at once, and the co-op after a vote or a delay.

    A shop that no co-op has ever known needs nobody's consent: it gets a new member ID instead. Raises NodeError.
    """
    passphrase = _check_passphrase(context, request.passphrase)
    if context.publisher.halt_reason or get_key(tx, context, rpc_schemas.GetKey()).state not in _WORKING_STATES:
        raise NodeError(
            "The co-op does not accept this node's signatures, so it cannot ask for a new sheet. Run `coopnode "
            "recover`."
        )
    if context.is_member and any(operator_alerts.iter_rekey_proposals(tx, context)):
        rotate_keys(tx, context, rpc_schemas.RotateKey(passphrase=passphrase))  # voids all earlier requests
    seed = context.env.random_bytes(32)
    new_keys = keystore.request_sheet(context.keys, seed)
    # A node that has published, and then lost its database, must keep its member ID.
    is_unknown = context.coop is None and not context.data_dir.high_water.exists()
    saved_keys = keystore.restart_identity(new_keys) if is_unknown else new_keys
    keystore.save_keys(context.data_dir.keys, saved_keys, passphrase, context.env.random_bytes)
    context.request_sheet(tx, new_keys)
    sheet = get_recovery_sheet(tx, context, rpc_schemas.GetRecoverySheet(keystore.format_recovery_key(seed)))
    status = get_key(tx, context, rpc_schemas.GetKey())
    return rpc_schemas.RequestedSheet(
        **asdict(replace(sheet, member=saved_keys.identity.member_id.hex())),
        notice=_("The new recovery sheet has replaced the lost one.") if is_unknown else status.sheet_notice or "",
        claim=status.claim,
        needs_restart=is_unknown,
    )


def was_restored_elsewhere(context: NodeContext) -> bool:
    """Return whether this node's keys were replaced by a restore, which alone keeps the recovery key."""
    own = context.keys.identity.current
    known = (_get_replicated_identity(context) or context.keys.identity).current
    return known.era > own.era and known.next_hash == own.next_hash


def set_key_passphrase(
    tx: Transaction, context: NodeContext, request: rpc_schemas.SetKeyPassphrase
) -> rpc_schemas.KeyEncryption:
    """Encrypt or decrypt the key file."""
    path = context.data_dir.keys
    keystore.save_keys(
        path, keystore.load_keys(path, request.passphrase), request.new_passphrase, context.env.random_bytes
    )
    return rpc_schemas.KeyEncryption(is_encrypted=request.new_passphrase is not None)


def get_recovery_sheet(
    tx: Transaction, context: NodeContext, request: rpc_schemas.GetRecoverySheet
) -> rpc_schemas.RecoverySheet:
    """Verify a recovery key and return the member it belongs to. Raises NodeError if it is not current or pending."""
    keys = context.keys
    seed = keystore.parse_recovery_key(request.recovery_key)
    if not keystore.is_current_recovery_key(keys, seed) and not keystore.is_pending_recovery_key(keys, seed):
        raise NodeError(
            "This is not the member's current recovery key. It belongs to another member or has been replaced. "
            "Use the most recent recovery sheet."
        )
    coop = context.coop
    return rpc_schemas.RecoverySheet(
        name=context.config.name,
        member=context.member_id.hex(),
        recovery_key=request.recovery_key,
        coop="" if coop is None else coop.state.name,
        coop_id="" if coop is None else coop.coop_id.hex(),
        own_addresses=founding.list_own_urls(tx, context),
        addresses=founding.list_other_urls(tx, context),
    )


def _check_passphrase(context: NodeContext, passphrase: str | None) -> str | None:
    """Return the key file's passphrase, or None if it has none. Rejects a wrong one before anything changes."""
    if not keystore.is_encrypted(context.data_dir.keys):
        return None
    keystore.load_keys(context.data_dir.keys, passphrase)
    return passphrase


def _next_key_epoch(epoch: int) -> int:
    """Return the first epoch (major version number) of the next signing key.

    Each key owns a range of `EPOCHS_PER_KEY` epochs. The rest of the current range is skipped, because a lost node or
    an attacker may have signed with those epochs.
    """
    return (epoch // EPOCHS_PER_KEY + 1) * EPOCHS_PER_KEY


def _get_rotation_base(keys: keystore.MemberKeys, known: MemberIdentity) -> keystore.MemberKeys:
    """Return our keys with the co-op's copy of their history if that is longer, as after a restore.

    Raises NodeError if the history has two conflicting rotations.
    """
    known_log = tuple(statement.signed.to_bytes() for statement in known.log)
    if known.is_frozen or any(own != other for own, other in zip(keys.identity_log, known_log, strict=False)):
        raise NodeError(
            "There are two conflicting rotations of your key, which a normal rotation cannot resolve. Run "
            "`coopnode key rotate --recovery` with your recovery key. If you do not have it, see `coopnode key "
            "show`."
        )
    return replace(keys, identity_log=max(keys.identity_log, known_log, key=len))


def get_key(tx: Transaction, context: NodeContext, request: rpc_schemas.GetKey) -> rpc_schemas.KeyStatus:
    """Return whether the co-op accepts this node's key. If that needs a vote, include the request for one."""
    identity = _get_replicated_identity(context)
    current = context.keys.identity.current
    state: rpc_schemas.KeyState = "valid"
    claim = own_statement = None
    if identity is not None and context.require_state().members.get(context.member_id) is not None:
        own_statement = _find_successor_statement(context)
        if context.publisher.is_awaiting_key_vote(context.require_coop()):
            state = "pending" if own_statement is not None else "replaced"
        elif identity.is_frozen:
            state = "contested"
        elif identity.current.key != current.key or key_acceptance.is_rejected(tx, context):
            state = "replaced"
        elif not key_acceptance.is_accepted(tx, context):
            state = "unconfirmed"
    if state in ("pending", "contested") and own_statement is not None:
        claim = _build_claim(own_statement.signed.to_bytes())
    alert = operator_alerts.get_sheet_alert(tx, context)
    if alert is not None and alert.code == "sheet_needs_proposer" and claim is None:
        claim = _build_claim(keystore.sign_sheet_change(context.keys))
    notice = None if alert is None else alert.text
    return rpc_schemas.KeyStatus(context.member_id.hex(), current.key.hex(), current.epoch, state, claim, notice)


def _build_claim(statement: bytes) -> rpc_schemas.KeyClaim:
    return rpc_schemas.KeyClaim(keystore.format_claim(statement), governance_labels.format_key_fingerprint(statement))


def _get_replicated_identity(context: NodeContext) -> MemberIdentity | None:
    """Return this member's keys and key history as the co-op knows them."""
    return None if context.coop is None else context.coop.get_identity(context.member_id)


def _find_successor_statement(context: NodeContext) -> IdentityStatement | None:
    """Return our first key change that the co-op has not recorded yet, so that a vote can approve it."""
    recorded = context.require_state().members[context.member_id].identity_id
    statements = (identity.decode_identity_statement(encoded) for encoded in context.keys.identity_log)
    return next((statement for statement in statements if statement.prev == recorded), None)


def recover_keys(
    tx: Transaction, context: NodeContext, request: rpc_schemas.RecoverKeys, member_names: dict[bytes, str]
) -> rpc_schemas.RecoveredIdentity:
    """Create new keys in this data directory for a member who has lost their node.

    The co-op's roster must be fetched first. With the recovery key, the new keys are valid immediately; otherwise the
    members must vote. The directory then belongs to that member and must be reopened. Raises NotFoundError,
    InvalidInputError or NodeError.
    """
    coop = context.require_coop()
    members = coop.state.members
    candidates = [(candidate, member_names.get(candidate, candidate.hex())) for candidate in members]
    member_id = catalog_member_names.resolve_member(request.member, candidates, "coopnode coop roster")
    entry = members[member_id]
    identity = coop.get_identity(member_id)
    name = member_names.get(member_id, member_id.hex())
    if not entry.is_current:
        raise NotFoundError("{name} is no longer a member of the co-op. Join as a new member.", name=name)
    assert identity is not None, "the chain includes the identity of every member on the roster"
    passphrase = _check_passphrase(context, request.passphrase)
    if request.recovery_key is None:
        epoch = (identity.current.era + 1) * EPOCHS_PER_ERA
        keys, recovery_seed = keystore.generate_claim_keys(
            _statement_chain(identity, entry.identity_id), epoch, context.env.random_bytes
        )
    else:
        recovery_seed = context.env.random_bytes(32)
        lost_keys = keystore.MemberKeys(b"", b"", ())
        seed = keystore.parse_recovery_key(request.recovery_key)
        # A search for a backup shows holders with release 0.3 a key of the next era, and they could publish that.
        searched_era = identity.current.era + 1
        keys = keystore.recover_keys(
            lost_keys, identity, context.env.random_bytes, seed, recovery_seed, last_era=searched_era
        )
    context.consensus.suspend_voting(tx)  # the lost node may have signed blocks that are unknown here
    # The directory may be the one that a thief has used.
    destinations.revoke_stolen_links.run_with_disabled(tx, context.env)
    destinations.start_review(tx, context, context.env)
    keystore.save_keys(context.data_dir.keys, keys, passphrase, context.env.random_bytes)
    return rpc_schemas.RecoveredIdentity(
        name=name,
        member=member_id.hex(),
        recovery_key=keystore.format_recovery_key(recovery_seed),
        coop=coop.state.name,
        coop_id=coop.coop_id.hex(),
        addresses=founding.list_other_urls(tx, context),
        claim=_build_claim(keys.identity_log[-1]) if request.recovery_key is None else None,
    )


def _statement_chain(identity: MemberIdentity, last_id: bytes) -> list[IdentityStatement]:
    """Return a member's key history (signed identity statements) from the first entry to `last_id`."""
    by_id = {statement.statement_id: statement for statement in identity.branches}
    path = [by_id[last_id]]
    while path[0].prev is not None:
        path.insert(0, by_id[path[0].prev])
    return path


OPERATIONS = (
    mutation(rpc_schemas.RotateKey, rotate_keys),
    mutation(rpc_schemas.ReplaceRecoverySheet, replace_recovery_sheet),
    mutation(rpc_schemas.SetKeyPassphrase, set_key_passphrase),
    query(rpc_schemas.GetRecoverySheet, get_recovery_sheet),
    query(rpc_schemas.GetKey, get_key),
)
