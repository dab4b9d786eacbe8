"""Payment methods, payment status, and card payments through the seller's own Stripe account.

Money always moves directly from the buyer to the seller. The node only records it, as signed order events.
"""
