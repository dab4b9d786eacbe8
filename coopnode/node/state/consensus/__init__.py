"""Runs Simplex BFT consensus for a node. The entry point is `engine`; see protocol/spec/consensus.md."""
