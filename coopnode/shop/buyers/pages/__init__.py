"""The buyer's account pages under `/account`: sign-in, orders, addresses, lists and settings."""
