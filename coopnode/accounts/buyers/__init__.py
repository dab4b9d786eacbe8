"""Optional accounts for buyers, kept only on the node that the buyer uses.

A *user* is a person who signs in. An *account* owns orders, addresses and lists. Each account has one user today.
Sellers do not learn of accounts: to them, an account's orders are guest orders.
"""
