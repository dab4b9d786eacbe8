"""The co-op's treasury: sales fees, spending and patronage refunds (the members' shares of the surplus).

There is no central bookkeeper. Seller and buyer derive the same sales from an order's messages and publish them, so
every node computes the same totals. See protocol/spec/treasury.md.
"""
