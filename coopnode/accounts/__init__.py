"""Users of a node: roles, credentials, sessions and the audit log."""
