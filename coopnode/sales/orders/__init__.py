"""The buyer's and the seller's side of an order. See protocol/spec/orders.md."""
