"""Signed catalogs: records, Merkle tries, heads and proofs.

A *record* is a (collection, key, value) triple, such as one listing. Each member has two catalogs, or *streams*: a
public and a members-only one. A *head* is the signed version number and root hash of a stream. A *trie entry* is the
digest of one record. See protocol/spec/core.md §8 and catalog.md.
"""
