"""Sends RPCs to a cluster: connections, credentials, failover and retries. Clients and workers both use it."""
