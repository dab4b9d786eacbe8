"""Governance: proposals, polls, minutes and elected offices.

`service` signs this member's proposals, ballots and other statements; `views` presents finalized and pending state.
"""
