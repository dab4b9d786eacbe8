"""Standing orders: a checkout that the buyer's node repeats every few weeks, for a consumer, a company or its member.

Sellers see ordinary orders. The total that the buyer last agreed to is each order's price limit, so a higher price
always waits for consent.
"""
