"""Detects values that JSON would change, and restores their types. See "Payloads" in docs/python.md."""
