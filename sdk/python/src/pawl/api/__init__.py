"""The generated messages of the public API. Send a request with `Client.call`."""
