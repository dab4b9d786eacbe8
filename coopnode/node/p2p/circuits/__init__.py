"""Circuit relays: reachable members forward encrypted connections to members behind NAT.

`server` is the relay, and `client` is the node behind NAT. Callers need no code of their own: they dial the circuit
URLs from `addresses`. See protocol/spec/transport.md, section 3.
"""
