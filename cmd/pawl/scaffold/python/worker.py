"""Serves all imported functions and steps. It connects to PAWL_ADDR, or to 127.0.0.1:8080."""

import orders  # noqa: F401

import pawl

if __name__ == "__main__":
    # The name of the application keeps its steps on its own workers. PAWL_BUILD=NAME/ID pins a build of it.
    pawl.serve(build="{{application}}")
