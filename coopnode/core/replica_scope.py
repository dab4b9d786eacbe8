"""Work out from the settings which members' catalogs, or parts of them, this node replicates.

The settings may select members by name, and members can join or be renamed. The result must therefore be recomputed
after each block or change of contact details. `p2p.sync` fetches and drops the records.
"""

from __future__ import annotations

from coopnode.common.config import NodeConfig
from coopnode.common.replica_config import ReplicaScope, parse_region, resolve_member_names
from coopnode.core.local_coop_state import CoopMembership
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.governance import statements
from coopnode.storage import Transaction


class ReplicaScopeResolver:
    """Works out from a node's settings which members' catalogs it replicates."""

    def __init__(self, member_id: bytes, config: NodeConfig) -> None:
        self._config = config
        self.scope = ReplicaScope(member_id, ReplicaMode(config.replica), members=frozenset())
        """What is replicated of other members' catalogs; nothing until the first `resolve`."""
        self.problems: list[str] = []
        """Messages for the operator about settings that match no known member."""
        self._resolved_version = (-1, -1)

    def resolve(self, tx: Transaction, membership: CoopMembership | None) -> bool:
        """Recompute which catalogs this node replicates; return whether that changed."""
        config, previous = self._config, self.scope
        members: frozenset[bytes] | None = None
        if config.replica_members:
            version = (
                tx.gossip_items.get_last_topic_seq(statements.CONTACT.encode()),
                -1 if membership is None else membership.roster.slot,
            )
            if version == self._resolved_version:
                return False
            self._resolved_version = version
            contacts = (
                statements.decode_statement(item.data)
                for item in tx.gossip_items.list_by_topic(statements.CONTACT.encode())
            )
            names = {contact.member_id: contact.fields["name"] for contact in contacts}
            ids = () if membership is None else membership.roster.members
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
