"""Runs the worker and the chat page. Without MODEL_URL, it also runs the scripted model."""

import logging
import os
import threading
from pathlib import Path

from scripted_model import ScriptedModel, support_script

import pawl

if __name__ == "__main__":
    if not os.environ.get("MODEL_URL"):
        os.environ["MODEL_URL"] = ScriptedModel(support_script, token_seconds=0.05).url
    from web import chat_server  # This creates the agent, which reads MODEL_URL.

    pawl.register()
    # A new cluster warns about a policy for a step that has not run yet. That is expected here.
    logging.getLogger("pawl").addFilter(lambda record: '"support.model", and no function' not in record.getMessage())
    with pawl.Client() as client:
        client.apply(Path(__file__).with_name("policies.yaml"))
    server = chat_server(int(os.environ.get("CHAT_PORT", "8000")))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print(f"Open the chat at http://127.0.0.1:{server.server_port}", flush=True)
    logging.basicConfig(level=logging.WARNING)  # Request logs would bury the approval links.
    pawl.serve()
