"""Work out from the settings which members' catalogs, or parts of them, this node replicates.

The settings may select members by name, and members can join or be renamed. The result must therefore be recomputed
after each block. `node.p2p.sync` fetches and drops the records.
"""

from __future__ import annotations

from collections.abc import Callable

from coopnode.common.config import NodeConfig
from coopnode.common.replica_config import ReplicaScope, parse_region, resolve_member_names
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.state.trading_names import TradingNames
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.governance.state import CoopState


class ReplicaScopeResolver:
    """Works out from a node's settings which members' catalogs it replicates."""

    def __init__(self, member_id: bytes, config: NodeConfig) -> None:
        self._config = config
        self.scope = ReplicaScope(member_id, ReplicaMode(config.replica), members=frozenset())
        """What is replicated of other members' catalogs; nothing until the first `resolve`."""
        self.problems: list[str] = []
        """Messages for the operator about settings that match no known member."""
        self._is_resolved = False
        self._resolved_state: CoopState | None = None

    def resolve(self, coop: LocalCoopView | None, get_names: Callable[[], TradingNames]) -> bool:
        """Recompute which catalogs this node replicates; return whether that changed."""
        config = self._config
        previous = self.scope
        members: frozenset[bytes] | None = None
        if config.replica_members:
            state = None if coop is None else coop.state
            if self._is_resolved and state is self._resolved_state:
                return False
            self._is_resolved = True
            self._resolved_state = state
            ids = () if state is None else state.members
            names = {member_id: get_names().get_name(member_id) for member_id in ids}
            members, self.problems = resolve_member_names(config.replica_members, ids, names)
        elif config.replica_regions:
            members = frozenset()
        self.scope = ReplicaScope(
            previous.own_id,
            ReplicaMode(config.replica),
            members,
            frozenset(config.replica_collections) or None,
            tuple(map(parse_region, config.replica_regions)) or None,
            config.replica_max_records or None,
        )
        return self.scope != previous
