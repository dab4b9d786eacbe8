"""Continuing as a successor co-op when too few members remain to reconvene.

`operations` checks and records the member's decision. `handover` carries it out when the data directory is next
opened, so that no running service ever sees the co-op change. See protocol/spec/consensus.md.
"""

from coopnode.common.features import Module

MODULE = Module(
    __name__,
    operations={"operations": ["coop"]},
    admin_routes={"admin": ["/admin/successor"]},
    entry_panels=["continuation"],
    providers={
        "handover": {"succession": "handover:complete_handover"},
        "offline_operations": {"coop.successor.join": "operations:join_offline"},
        "successor_move": {"succession": "cli:move_to_successor"},
    },
    subcommands={"coop successor": "cli:successor"},
)
