"""Conformance checks of a running node against protocol/spec/core.md. See protocol/README.md.

The test co-op is built on the reference implementation, so it shares no code with any node that it checks.
"""
