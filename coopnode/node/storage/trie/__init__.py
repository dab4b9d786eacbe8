"""Storage of the catalogs' Merkle tries.

Each collection (a catalog's records of one type) is a trie over the hashes of its keys. A chunk stores the records
under one hex prefix: its body holds the compressed records, and its entries their hashes. A summary is a subtree's
hash, record count and size.
"""
