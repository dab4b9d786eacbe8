"""The setup wizard, which `coopnode run` serves while the data directory has no node."""
