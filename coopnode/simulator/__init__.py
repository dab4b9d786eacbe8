"""A deterministic discrete-event simulator that runs thousands of nodes in one process.

It uses the daemon's protocol code with virtual time and one random seed, and no sockets, clocks or disks. The `runner`
module runs a scenario and returns its metrics.
"""
