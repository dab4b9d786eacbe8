"""Solver for the traveling purchaser problem with time windows, deliveries and a budget.

It decides which shops to visit, in which order, and what to have delivered. A *demand* is the required amount of one
shopping list item. A seller is *open* if the plan visits it or orders from it. *Objective units* are the integer scale
on which money, distance and time are added up (see `objective_weights`).
"""
