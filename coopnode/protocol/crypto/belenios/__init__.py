"""Cryptography for secret ballots: threshold ElGamal with a homomorphic tally, compatible with Belenios 3.0.

The modules, in the order of an election:

1. `key_generation`: the trustees make an election key of which each holds only a share.
2. `election`: the question and the key, whose fingerprint every later proof hashes.
3. `ballots`: voters encrypt their choice and prove that it is valid.
4. `tally`: the ballots are added up, and a threshold of trustees decrypts only the sum.
5. `archive`: everything public, in the format that `belenios-tool` verifies.

Messages are fixed-size byte strings. `make_*` functions are deterministic: randomness comes from a secret seed of
`group.SEED_BYTES` bytes. `check_*` functions accept untrusted bytes and raise `ProtocolError`. All other functions
expect messages that have been checked. Trustees are numbered from 0.

Written from the Belenios specification, version 3.0. See protocol/spec/secret-ballots.md.
"""
