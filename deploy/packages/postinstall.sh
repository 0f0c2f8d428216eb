#!/bin/sh
# This script never starts or restarts the node. An unattended upgrade would restart all nodes at once and lose the quorum.
set -e

if command -v systemd-sysusers >/dev/null; then
  systemd-sysusers pawl.conf
elif ! getent passwd pawl >/dev/null; then
  getent group pawl >/dev/null || groupadd --system pawl
  useradd --system --gid pawl --home-dir /var/lib/pawl --no-create-home --shell /usr/sbin/nologin --comment "Pawl server" pawl
fi

if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload || true
fi
