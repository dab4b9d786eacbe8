"""Requests for quotation to chosen sellers. Each seller's copy is an order thread that a person quotes."""
