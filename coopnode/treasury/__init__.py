"""The co-op's treasury: fees, income and expenses, monthly billing and the distribution of the surplus.

The journal is the treasurer's record of money received and spent. A monthly statement is a member's bill from the
co-op. A patronage refund is a member's share of the yearly surplus. This is bookkeeping only; the node never holds or
moves money.
"""
