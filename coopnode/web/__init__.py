"""HTTP server: gossip WebSocket, public co-op files, JSON API, web pages and the local control socket."""
