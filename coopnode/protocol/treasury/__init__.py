"""The co-op's treasury: sales fees, spending and patronage refunds.

There is no central bookkeeper. Both parties derive the same sales from the same messages and publish them, so every
node computes the same totals. See protocol/spec/treasury.md.
"""
