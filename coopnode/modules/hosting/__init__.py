"""Host sellers who have no machine of their own. Each tenant is a complete node.

A tenant has its own process, keys and data directory; the host never signs for it. Hosting settings are stored outside
that directory, so it can be moved elsewhere.
"""
