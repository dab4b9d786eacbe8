"""SEPA direct debits of monthly statements."""
