#!/bin/sh
# Builds the programs of one version for the upgrade test. upgrade.mk calls it.
#
#   build.sh SOURCE OUTPUT [GO BUILD FLAG...]
#
# SOURCE and OUTPUT are absolute paths of directories. The script does not change SOURCE.
# It also runs launchers.sh, which needs AGENTS_PYTHON and NODE22.
set -eu
source=$1 output=$2 here=$(cd "$(dirname "$0")" && pwd)
shift 2
changed=$(mktemp -d)
trap 'rm -r "$changed"' EXIT
cd "$source"

# Every version compiles the current customer and forward-only worker with its own SDK.
overlay="\"test/upgrade/customer/main.go\": \"$here/customer/main.go\""
for file in forward/forward.go forward/worker/main.go; do
  overlay="$overlay, \"test/upgrade/$file\": \"$here/$file\""
done

# override FILE CONSTANT VALUE changes a constant in a copy of a file, which the compiler reads instead.
override() {
  copy=$changed/$(basename "$1")
  if [ ! -e "$copy" ]; then
    cp "$1" "$copy"
    overlay="$overlay, \"$1\": \"$copy\""
  fi
  declaration="^([[:space:]]+$2 += ).*"
  if [ "$(grep -Ec "$declaration" "$copy")" != 1 ]; then
    echo "$source/$1 must declare $2 exactly once" >&2
    exit 1
  fi
  sed -E -i.bak "s/$declaration/\\1$3/" "$copy"
}

# The nodes retain little log, so that the test can force a snapshot transfer. The log must still outlast that transfer,
# or the follower needs the next snapshot as soon as it has installed one, and never catches up.
ldflags='-s -w'
server=internal/server
[ -d $server ] || server=cmd/pawl/server # Releases up to 0.5.0 have the package there.
if [ -f $server/small_log.go ]; then
  ldflags="$ldflags -X github.com/pawlhq/pawl/$server.smallLog=true"
else # Releases up to 0.4.0 lack that variable.
  override cluster/config.go defaultKeep '512 << 10'
  override cluster/config.go defaultSnapMin '128 << 10'
  override cluster/config.go defaultSnapMax '128 << 10'
  override cluster/config.go defaultTrailing 1
  override cluster/wal/log.go defaultSegment '64 << 10'
  override cluster/snapshots.go snapshotLook time.Second
fi

echo "{\"Replace\": {$overlay}}" >"$changed/overlay.json"
set -- -buildvcs=false -trimpath -ldflags="$ldflags" -overlay "$changed/overlay.json" "$@"
"${GO:-go}" build "$@" -o "$output/" ./cmd/pawl ./test/upgrade/customer

# The conformance programs run classic functions. They are in jepsen in 0.3.0, and earlier releases have none.
for programs in jepsen/conformance/programs test/conformance/programs; do
  if [ -d $programs ]; then
    "${GO:-go}" build "$@" -o "$output/functions" ./$programs/go
  fi
done

# Forward-only functions exist since 0.6.0.
if grep -qs '^func NewDurable' sdk/*.go; then
  "${GO:-go}" build "$@" -o "$output/forward-go" ./test/upgrade/forward/worker
fi

"$here/launchers.sh" "$source" "$output"
