"""Storefronts: curated shops with a member's own listings and others' listings under license.

Prices and stock always come from the sellers' current records. Commissions are computed with the orders.
"""
