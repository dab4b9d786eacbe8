"""Goal room protocol: a replicated workspace (a CRDT) for a buyer, sellers and experts.

`entry` defines signed entries, `causal_order` orders them, `authorization` checks their authors, `changes` validates
their contents, and `reducer` builds the state in `models`. See protocol/spec/goal-rooms.md.
"""
