"""Optional features, one directory each. The base never imports them; see `coopnode.common.features`."""
