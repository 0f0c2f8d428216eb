"""The worker, which leases tasks, runs steps and functions, and reports their results."""
