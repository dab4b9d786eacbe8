"""Governance: proposals, polls, minutes and elected offices.

`service` signs this member's statements; `views` renders finalized and pending state as JSON.
"""
