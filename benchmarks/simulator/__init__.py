"""A deterministic discrete-event simulator that runs thousands of nodes in one process.

It uses the daemon's protocol code with virtual time and one random seed, and no sockets, clocks or disks. The `runner`
module runs a scenario and returns its metrics.

Nodes gossip *items*: catalog heads (a catalog's signed version and root hash), identity statements (a member's keys)
and other signed statements, such as ballots. *Anti-entropy* is the periodic catch-up with a random member; a *visit* is
a short-lived connection opened for it.
"""
