"""The node run by each member of a sales co-operative: database, network, HTTP API, web UI and CLI.

Each part imports only the earlier ones: `protocol` (the pure rules) with `common`, then `node`, `shop` and `modules`.
"""

__version__ = "0.4.0"
HOME_ENV_VAR = "COOPNODE_HOME"
"""The environment variable that names the data directory."""
