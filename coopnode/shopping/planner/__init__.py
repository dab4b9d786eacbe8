"""Solver for the traveling purchaser problem with time windows, deliveries and a budget.

It decides which shops to visit, in which order, and what to have delivered.
"""
