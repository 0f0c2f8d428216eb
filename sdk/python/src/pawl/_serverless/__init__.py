"""Workers that run for one HTTP request. docs/protocol.md specifies the wake request."""
