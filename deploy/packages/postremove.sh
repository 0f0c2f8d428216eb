#!/bin/sh
# The data, the keys and the user that owns them stay, even after a purge.
set -e

if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload || true
fi
