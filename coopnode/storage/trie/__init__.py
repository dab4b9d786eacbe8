"""Storage of the catalogs' Merkle tries."""
