"""Start to recover a membership on a new node."""

from __future__ import annotations

from typing import Any

import msgspec

from coopnode.node.governance.members import keys
from coopnode.node.governance.members.rpc_schemas import RecoverKeys
from coopnode.node.state.consensus import state_proofs
from tests.support.members import InMemoryCoop


def start_recovery(
    net: InMemoryCoop,
    name: str,
    lost: bytes,
    via: str = "bert",
    recovery_key: str | None = None,
    *,
    has_blocks: bool = True,
) -> dict[str, Any]:
    """Run key recovery in a fresh data directory and return its result. The new node waits for a vote."""
    context = net.create_member(name).context
    bundle = net[via].context.database.read(lambda tx: tx.blocks.get_genesis())
    assert bundle is not None
    context.write(context.import_genesis, bundle, net[via].context.require_coop().coop_id)
    if has_blocks:
        net.fetch_blocks(name, via)
    else:  # as over the network, where an outsider gets only the roster
        source = net[via].context
        proof = source.database.read(state_proofs.build_roster_proof, source.require_coop())
        context.write(context.import_roster_proof, proof)
    request = RecoverKeys(invitation="", member="Anna", recovery_key=recovery_key)
    result: dict[str, Any] = msgspec.to_builtins(context.write(keys.recover_keys, context, request, {lost: "anna"}))
    net.stop(name)
    net.start(name)
    net.offline.add(name)  # members refuse to connect to it; it can only read the public blocks
    return result
