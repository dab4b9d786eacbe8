"""The node's core without networking: keys, catalog publishing, validation of peer data, consensus and RPC."""
