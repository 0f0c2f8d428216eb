"""The sync and async clients, which start, query and manage executions."""
