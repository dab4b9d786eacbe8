"""Replicates catalogs and ballots from peers.

A stream is the public or the members-only part of a member's catalog, and consists of collections (records of one
type). Its head is its signed version and root hash. See protocol/spec/gossip.md.
"""
