"""Campaigns in which several shops honor one discount code."""
