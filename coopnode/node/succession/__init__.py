"""Continuing as a successor co-op when too few members remain to reconvene.

`operations` checks and records the member's decision. `handover` carries it out when the data directory is next
opened, so that no running service ever sees the co-op change. See protocol/spec/consensus.md.
"""
