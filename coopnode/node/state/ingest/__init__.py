"""Validates and stores signed gossip received from peers. The entry point is `pipeline`."""
