"""The code that the agent adapters share. It imports no framework."""
