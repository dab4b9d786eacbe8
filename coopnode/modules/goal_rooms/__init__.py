"""Goal rooms: private workspaces in which a buyer plans a project with sellers and experts.

A room is a replicated log of signed *entries*, each holding one or more *changes*, such as a chat message or an edit to
an *item* (a task, offer, scenario and so on). A participant is a member or a *guest*, a person without a node. Their
*party ID* is the ID of the member whose node acts for them plus a *seat* number: 0 for the member, higher for its
guests.

`service` loads and writes rooms, `actions`, `offers` and `files` turn user input into changes, `handlers` replicates
entries by direct message, and `rfq_responses` turns a request for quotation (RFQ) into a room. See
protocol/spec/goal-rooms.md.
"""
