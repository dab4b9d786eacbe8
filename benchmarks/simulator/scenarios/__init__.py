"""Workloads and fault scenarios for the network simulator."""
