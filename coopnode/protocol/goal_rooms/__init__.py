"""Goal room protocol: a replicated workspace (a CRDT) for a buyer, sellers and experts.

A room is a hash-linked graph of signed *entries*, each holding one or more *changes*, such as an edit to an *item* (a
task, offer and so on). An entry has *seen* its ancestors. A *party* is a participant's ID.

`entry` defines the entries, `causal_order` orders them, `authorization` checks their authors, `changes` validates their
contents, and `reducer` builds the state in `models`. See protocol/spec/goal-rooms.md.
"""
