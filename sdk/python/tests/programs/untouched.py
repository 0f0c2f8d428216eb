"""Compares the objects that a step sees with those from before the worker's start. The argument selects strict."""

import inspect
import os
import pickle
import random
import socket
import ssl
import sys
from types import ModuleType

import pawl

strict = sys.argv[1] == "strict"
OWNERS = [os, random, random.SystemRandom, socket.socket, ssl.SSLSocket]


def attributes():
    return {(owner, name): value for owner in OWNERS for name, value in inspect.getmembers(owner, inspect.isroutine)}


def dictionaries():
    return [(type(owner), dict(vars(owner))) for owner in (*OWNERS, random.choice.__self__)]


before, dictionaries_before = attributes(), dictionaries()


@pawl.step(name=f"compare_{strict}", retries=0)
def compare() -> None:
    from random import random as imported

    assert [key for key, value in attributes().items() if value != before[key]] == []
    assert imported is before[random, "random"] is vars(random)["random"]
    assert pickle.loads(pickle.dumps(os.urandom)) is os.urandom
    assert isinstance(os, ModuleType) and isinstance(sys, type(os))
    with socket.socket() as connection:
        assert inspect.isbuiltin(connection.send)
    assert strict or dictionaries() == dictionaries_before
    assert sys.getprofile() is None


@pawl.function(name=f"untouched_{strict}", strict=strict)
def untouched() -> None:
    compare()


with pawl.Worker():
    untouched.run()
