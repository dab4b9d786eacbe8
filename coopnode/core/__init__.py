"""The synchronous state of a node: keys, publishing, ingestion, consensus and the RPC mechanism."""
