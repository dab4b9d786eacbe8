"""The treasury: account reconciliation, the journal, statements, patronage refunds and exports.

This is bookkeeping only; the node never holds or moves money.
"""
