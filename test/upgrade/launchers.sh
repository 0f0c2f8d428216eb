#!/bin/sh
# Writes the scripts that start the Python and TypeScript workers with the SDKs of one version.
#
#   launchers.sh SOURCE OUTPUT
#
# SOURCE and OUTPUT are absolute paths of directories. AGENTS_PYTHON and NODE22 name the interpreters.
set -eu
source=$1 output=$2 here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "$output"

# launcher NAME COMMAND writes a script that runs a command. Python does not find its virtual environment through a symbolic link.
launcher() {
  printf '#!/bin/sh\nexec %s "$@"\n' "$2" >"$output/$1"
  chmod +x "$output/$1"
}

for programs in "$source/jepsen/conformance/programs" "$source/test/conformance/programs"; do
  if [ -d "$programs" ]; then
    for language in python typescript; do
      launcher functions-$language "'$programs/$language/run'"
    done
  fi
done

# Every version runs the current copies of these programs. The test starts only those that the version supports.
for program in agents forward; do
  launcher $program-python "env PYTHONPATH='$source/sdk/python/src' '$AGENTS_PYTHON' '$here/$program/main.py'"
  launcher $program-typescript "'$NODE22' '$here/$program/main.mjs' '$source/sdk/typescript'"
done
