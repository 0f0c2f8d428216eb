"""Replays a recorded execution without a server. docs/protocol.md specifies the file."""
