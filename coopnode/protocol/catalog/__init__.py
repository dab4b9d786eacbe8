"""Catalog records, Merkle tries, signed heads and proofs. See protocol/spec/catalog.md."""
