#!/bin/sh
# Runs a command that may execute linux/arm64 binaries. A node starts itself again to check schemas, so the kernel must
# know the emulator. The registration applies only in a new user namespace, which needs Linux 6.7.
set -eu
magic='\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\xb7\x00'
emulator=$(command -v qemu-aarch64)
exec unshare --user --map-root-user --mount sh -ec '
  mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
  printf %s "$0" >/proc/sys/fs/binfmt_misc/register
  exec "$@"' ":arm64:M::$magic::$emulator:O" "$@"
