"""Goal room protocol: a replicated workspace (a CRDT) for a buyer, sellers and experts.

`entry` defines signed entries, `causal_order` orders them, `changes` validates their contents, and `reducer` builds the
state in `models`. `testimonial` defines the buyer's public statement. See protocol/spec/goal-rooms.md.
"""
