#!/bin/sh
# Stops the node when the package is removed, but not when it is upgraded.
# For a removal, dpkg passes "remove", and rpm passes 0 as the number of remaining versions.
set -e

case "$1" in
remove | 0)
  if [ -d /run/systemd/system ]; then
    systemctl --system disable --now pawl.service || true
  fi
  ;;
esac
