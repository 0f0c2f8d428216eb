#!/usr/bin/env bash
# Compares the public APIs with those of the release whose source tree is the argument. Run it with "make api-check".
set -euo pipefail
old=$1 new=$PWD here=test/released/api
modules=$new/sdk/typescript/node_modules
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# prepare SOURCE DIRECTORY copies the schemas, and generates the TypeScript declarations.
prepare() {
  mkdir -p "$2/proto/pawl"
  cp -R "$1/proto/api" "$2/proto/pawl" # The schemas import each other as pawl/api/v1/NAME.proto.
  cp -R "$1"/sdk/typescript/{src,package.json,tsconfig.json} "$2"
  "$modules/.bin/tsc" --project "$2" --emitDeclarationOnly --noCheck
}
ln -s "$modules" "$work/node_modules"
prepare "$old" "$work/old"
prepare "$new" "$work/new"
"${GO:-go}" -C tools build -ldflags="-s -w" -o "$new/bin/apidiff" ./apidiff

# buf exits with 100 for breaking changes and for compile errors, and prints both. Line numbers would outdate accepted.txt.
buf_breaking() {
  (cd "$work/new/proto" && "$modules/.bin/buf" breaking --against ../../old/proto || test $? = 100) | sed -E 's/:[0-9]+:[0-9]+:/: /'
}

# Each tool prints one line for each breaking change, and fails only if it cannot compare the versions.
{
  bin/apidiff "$old" "$new" ./sdk/... ./proto/gen/... | sed 's/^/go: /'
  bin/apidiff "$old/sdk/pawlotel" "$new/sdk/pawlotel" ./... | sed 's/^/go: /'
  sdk/python/.venv/bin/python $here/python_api.py "$old/sdk/python/src" "$new/sdk/python/src" | sed 's/^/python: /'
  node $here/declarations.mjs "$work/old" "$work/new" | sed 's/^/typescript: /'
  buf_breaking | sed 's/^/protobuf: /'
} >"$work/found"

if ! diff <(sed -E '/^(#|$)/d' $here/accepted.txt | sort -u) <(sort -u "$work/found"); then
  echo "api-check: lines with > are breaking changes, and lines with < are obsolete entries of $here/accepted.txt" >&2
  exit 1
fi
echo "api-check: the Go, Python, TypeScript and protobuf APIs are compatible with the last release"
