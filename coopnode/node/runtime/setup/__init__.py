"""First-time setup: creating a node, and the wizard's saved progress."""
