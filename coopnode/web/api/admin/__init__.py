"""The admin API: what a seller's till or ERP can do with a token."""
