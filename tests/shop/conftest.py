"""Fixtures for all tests of the shop."""

from __future__ import annotations

from tests.support.shared_setup import copy_coops, monkeypatch, reuse_compiled_templates

__all__ = ["copy_coops", "monkeypatch", "reuse_compiled_templates"]
