"""Goal rooms: shared workspaces for this node's member and its guests.

`service` loads and writes rooms, `handlers` replicates entries by direct message, and `rfq_responses` turns an RFQ into
a room. See protocol/spec/goal-rooms.md.
"""
