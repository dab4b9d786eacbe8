"""`coopnode demo`: a local co-op of five shops.

It uses only operations available to members. Each node is a separate process with its own data directory and port,
joins by invitation, and exits with this process.
"""
