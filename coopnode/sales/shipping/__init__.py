"""Shipping methods, pickup routes and consolidated deliveries."""
