# One node with automatic HTTPS. See docs/operators/installation.md.
name: coopnode

services:
  node:
    build:
      context: ..
      dockerfile: Containerfile
    restart: unless-stopped
    init: true
    stop_grace_period: 1m
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ports:
      - "80:8080"
      - "443:8443"
      - "127.0.0.1:8420:8420" # the setup wizard, through an SSH tunnel
    volumes:
      - data:/data # keys, orders and settings; `down --volumes` deletes them

volumes:
  data:
