"""The node's state without networking: keys, catalog publishing, validation of peer data, consensus and RPC."""
