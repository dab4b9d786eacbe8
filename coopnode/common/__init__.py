"""Utilities shared by all layers: errors, settings, i18n, money, units, logging and metrics."""
