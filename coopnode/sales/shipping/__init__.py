"""Shipping methods and delivery days."""
