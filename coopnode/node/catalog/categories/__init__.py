"""The co-op's category tree, and the mapping of sellers' own categories onto it."""
