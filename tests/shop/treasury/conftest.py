"""Fixtures for the treasury tests."""

from __future__ import annotations

from tests.shop.treasury.treasury_coop import transport

__all__ = ["transport"]
