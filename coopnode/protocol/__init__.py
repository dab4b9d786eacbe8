"""Protocol rules that all nodes of a co-op must agree on.

The code is sans-I/O and deterministic: time and randomness are passed in as arguments. The specification is in
protocol/spec/.
"""
