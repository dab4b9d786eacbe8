"""Peer-to-peer networking: discovery, connections, gossip and catalog sync."""
