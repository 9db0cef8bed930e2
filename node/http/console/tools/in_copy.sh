#!/usr/bin/env bash
# Usage, from the repository's root: in_copy.sh CACHE COMMAND...
# Runs COMMAND in a temporary copy of the project that has its modules and generated types. Needs no network.
set -euo pipefail
root=$PWD
project=$root/node/http/console
installed=$1/holdfast-npm/$(sha256sum "$project/package-lock.json" | cut -c1-12)
shift
if [ ! -d "$installed/node_modules" ]; then
  echo "The console's npm packages are not in $installed: run ops/dev setup build" >&2
  exit 1
fi

copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
cp -rL "$project"/{src,tools,package.json,tsconfig.json} "$copy"
cd "$copy"
ln -s "$installed/node_modules" .
# Setup links the Node.js that it used, which may be outside Bazel's PATH.
export PATH=$copy/node_modules/.bin:$installed/bin:$PATH
node tools/generate.mjs "$root"
"$@"
