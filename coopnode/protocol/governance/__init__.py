"""Membership, voting and the consensus on them.

Members publish signed *statements*, such as proposals and ballots. The *tellers* (validators) agree on a chain of
blocks in numbered rounds, or *slots*. Each block applies *actions* to the *co-op state*: the roster of members, polls,
elected offices, charter (voting rules) and policy. The *genesis* is the founding document. See
protocol/spec/consensus.md and voting.md.
"""
