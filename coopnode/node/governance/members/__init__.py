"""Membership: creating and joining a co-op, invitations, the roster and the member's keys."""
