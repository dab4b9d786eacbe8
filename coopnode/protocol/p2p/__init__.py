"""The peer-to-peer protocol: wire messages, sessions, broadcast, catalog sync and set reconciliation.

Nodes gossip signed *items*: catalog *heads* (a catalog's version and root hash), *statements* (such as ballots) and
*identity statements* (key changes). A *stream* is one of a member's two catalogs. See protocol/spec/core.md §9 and
gossip.md.
"""
