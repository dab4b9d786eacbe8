"""Diagnose and repair a node's data directory and environment.

Checks are read-only and can run while the node does. Repair sets the damaged database aside, salvages what is readable
and recovers the rest from peers.
"""
