"""Secret polls: threshold ElGamal with a homomorphic tally, with the chain as the bulletin board.

`secrecy` decides which polls are secret and `progress` holds their part of the co-op state. `elections` encrypts,
verifies and adds up ballots. `trustees` makes and judges the messages with which the trustees generate a key and
decrypt the totals. See protocol/spec/secret-ballots.md.
"""
