"""The version of the package. `make dist` replaces it with the release version."""

__version__ = "0.0.0.dev0"
