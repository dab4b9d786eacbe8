"""The public pages for legal texts and withdrawals."""
