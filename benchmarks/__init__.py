"""Performance benchmarks. `python -m benchmarks` prints a table and writes build/bench/*.json.

Results are shown next to a baseline from the same run: the cost of the unavoidable underlying operation.
"""
