"""Wire messages, sessions, broadcast and set reconciliation. See protocol/spec/gossip.md."""
