"""Goal rooms: shared workspaces for this node's member and its guests.

`service` loads and writes rooms, `actions` turns user input into changes, `handlers` replicates entries by direct
message, and `rfq_responses` turns a request for quotation (RFQ) into a room. See protocol/spec/goal-rooms.md.
"""
