#!/bin/sh
# Builds the programs of one version for the upgrade test. upgrade.mk calls it.
#
#   build.sh SOURCE OUTPUT [GO BUILD FLAG...]
#
# SOURCE and OUTPUT are absolute paths of directories. The script does not change SOURCE.
set -eu
source=$1 output=$2 customer=$(cd "$(dirname "$0")" && pwd)/customer/main.go
shift 2
changed=$(mktemp -d)
trap 'rm -r "$changed"' EXIT
cd "$source"

# Every version compiles the current customer with its own SDK.
overlay="\"test/upgrade/customer/main.go\": \"$customer\""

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
override cluster/config.go defaultKeep '512 << 10'
override cluster/config.go defaultSnapMin '128 << 10'
override cluster/config.go defaultSnapMax '128 << 10'
override cluster/config.go defaultTrailing 1
override cluster/wal/log.go defaultSegment '64 << 10'
override cluster/snapshots.go snapshotLook time.Second

echo "{\"Replace\": {$overlay}}" >"$changed/overlay.json"
set -- -buildvcs=false -trimpath -ldflags='-s -w' -overlay "$changed/overlay.json" "$@"
"${GO:-go}" build "$@" -o "$output/" ./cmd/pawl ./test/upgrade/customer

# The conformance programs run durable functions. They are in jepsen in 0.3.0, and earlier releases have none.
for programs in jepsen/conformance/programs test/conformance/programs; do
  if [ -d $programs ]; then
    "${GO:-go}" build "$@" -o "$output/functions" ./$programs/go
    for language in python typescript; do # Python does not find its virtual environment through a symbolic link.
      printf '#!/bin/sh\nexec "%s"\n' "$source/$programs/$language/run" >"$output/functions-$language"
      chmod +x "$output/functions-$language"
    done
  fi
done
