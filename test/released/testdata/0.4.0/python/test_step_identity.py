"""A step of 0.4.0 that recognizes functions by their identity, as Numba does."""

import inspect
import os
import random

import pawl
from pawl.testing import Sandbox

SUPPORTED = {random.random, random.getrandbits, os.urandom}


def test_a_step_sees_the_built_in_functions() -> None:
    @pawl.step
    def compile_kernel() -> bool:
        return all(f in SUPPORTED and inspect.isbuiltin(f) for f in (random.random, random.getrandbits, os.urandom))

    @pawl.function
    def simulate() -> bool:
        return compile_kernel()

    with Sandbox(simulate, compile_kernel) as sandbox:
        assert sandbox.run(simulate)
