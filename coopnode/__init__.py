"""The node run by each member of a sales co-operative: database, network, HTTP API, web UI and CLI.

The pure protocol rules are in the `protocol` package; this package does the I/O.
"""

__version__ = "0.4.0.dev0"
HOME_ENV_VAR = "COOPNODE_HOME"
"""The environment variable that names the data directory."""
