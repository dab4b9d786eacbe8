"""Sales: carts, quotes, stock reservations, and the buyer's and seller's side of orders.

The rules that both sides share are in the order protocol. This package holds the node's automatic behavior and the
operations for members and guests.
"""
