"""A member's node: it publishes stock, gossips, answers searches and votes. It runs without the shop."""
