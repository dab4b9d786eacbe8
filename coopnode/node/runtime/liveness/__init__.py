"""Governance liveness: whether the co-op can record decisions, and if not, why and what to do.

`report` builds one typed report, which the commands, pages and metrics only display. It never influences consensus.
"""
