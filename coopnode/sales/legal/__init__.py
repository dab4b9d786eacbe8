"""Legal texts of sellers and site operators, and consumers' withdrawal from an order."""
