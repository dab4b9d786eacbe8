"""Moderation: buyers' reports, an operator's decisions to hide listings and members, and co-op-wide holds.

`catalog.visibility` applies the decisions.
"""
