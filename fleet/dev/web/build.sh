#!/bin/sh
# Builds the scripts for the dev server's page and the console, using the tools installed in
# protocol/js. The output is committed so that "go build" does not need Node. With --check, it
# writes nothing and fails if a committed script is out of date.
set -eu
cd "$(dirname "$0")"
tools=../../../protocol/js/node_modules/.bin
[ -x "$tools/esbuild" ] || { echo "esbuild is missing; run: npm --prefix protocol/js ci" >&2; exit 1; }
fresh=$(mktemp)
trap 'rm -f "$fresh"' EXIT

for entry in fleet/dev/main federation/console/main; do
	part=${entry%/*} name=${entry##*/}
	cd "../../../$part/web"
	"$tools/esbuild" "$name.ts" --bundle --format=esm --target=es2022 --charset=utf8 --external:/sdk/barrage.js --log-level=warning \
		--banner:js="// Code generated from $part/web by \"make gen\". DO NOT EDIT." >"$fresh"
	if [ "${1:-}" = --check ]; then
		"$tools/tsc" -p .
		cmp -s "$fresh" "../page/$name.js" || { echo "$part/page/$name.js is stale; run: make gen" >&2; exit 1; }
	else
		cat "$fresh" >"../page/$name.js"
	fi
done
