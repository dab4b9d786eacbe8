"""Replicates catalogs and ballots from peers. See protocol/spec/gossip.md."""
