"""Limits on guests: how much stock their unpaid orders hold, when orders expire, and whose guests may buy."""
