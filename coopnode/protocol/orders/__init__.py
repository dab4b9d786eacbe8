"""The order protocol between a buyer and a seller: events, state transitions and totals.

Both parties reduce the same messages to the same state, so they agree once all messages are delivered. See
protocol/spec/core.md §11 and orders.md.
"""
