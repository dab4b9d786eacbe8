"""Company accounts: buyer accounts with several users, roles, spending limits and approval.

While a buyer belongs to a company, their `account_id` is the company's, so its addresses (delivery sites) and lists are
shared. Every order leaves through `purchases.submit_purchase`. The company signs it with its own key, so that sellers
recognize the company on any node.
"""
