"""Sign the founding document (genesis) of a new co-op."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from coopnode.common.environment import Environment
from coopnode.node.state.keystore import MemberKeys
from coopnode.protocol.governance import blocks
from coopnode.protocol.governance.blocks import CoopGenesis
from coopnode.protocol.governance.charter import VotingRule
from coopnode.protocol.governance.parameters import PolicyValue


def sign_sole_genesis(
    keys: MemberKeys,
    env: Environment,
    name: str,
    *,
    founder_name: str,
    policy: Mapping[str, PolicyValue],
    rules: Mapping[str, VotingRule],
    predecessors: Sequence[bytes] = (),
) -> CoopGenesis:
    """Return the genesis of a co-op whose only founder is the owner of `keys`. Raises ProtocolError for bad values."""
    body = blocks.encode_genesis_body(
        name=name,
        founders=[keys.identity.member_id],
        founder_names={keys.identity.member_id: founder_name},
        time_ms=env.now_ms(),
        nonce=env.random_bytes(16),
        policy=policy,
        charter={decision: rule.to_row() for decision, rule in rules.items()},
        predecessors=predecessors,
    )
    log = [statement.signed.to_bytes() for statement in keys.identity.log]
    bundle = blocks.encode_genesis_bundle(body, [blocks.sign_genesis(body, keys.signing_seed)], log)
    return blocks.verify_genesis(bundle, blocks.compute_coop_id(bundle))
