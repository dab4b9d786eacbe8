"""First-time setup: the wizard's saved progress, and building a node from it."""
