"""Optional accounts for buyers, kept only on the node that the buyer uses.

A *user* is a person who signs in. An *account* owns orders, addresses and lists. Each user has a personal one; modules
may add accounts that several users share.
Sellers do not learn of personal accounts: to them, their orders are guest orders.
"""
