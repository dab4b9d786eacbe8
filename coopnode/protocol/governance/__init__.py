"""Charters, blocks, consensus and voting. See protocol/spec/consensus.md and voting.md."""
