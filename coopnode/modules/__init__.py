"""Optional features, one directory each. The node and the shop never import them; see `common.features`."""
