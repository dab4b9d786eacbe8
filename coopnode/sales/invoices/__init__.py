"""Order documents: orders, confirmations, packing slips, invoices and credit notes.

Documents are rebuilt on demand from the order's signed messages, so both parties always get the same result. Building
one does no I/O.
"""
