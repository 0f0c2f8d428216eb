"""Serves the programs of the ledger test under awslambdaric."""

import interpreter  # noqa: F401 (declares the functions and steps)

import pawl

handler = pawl.lambda_handler(step_budget=100, concurrency=1000, lease_time=6)
