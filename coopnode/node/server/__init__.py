"""The HTTP server: gossip WebSocket, public co-op files, JSON API and the local control socket."""
