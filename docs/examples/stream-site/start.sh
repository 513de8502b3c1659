#!/bin/sh
# Starts a dev server and the site. BARRAGE names the barrage program (default: build it), and PORT the site's port (default 3000).
set -eu
site=$(cd "$(dirname "$0")" && pwd) && top=$site/../../.. && sdk=$top/protocol/js
[ -n "${BARRAGE:-}" ] || { make -s -C "$top" bin/barrage-dev; BARRAGE=$top/bin/barrage-dev; }
[ -x "$sdk/node_modules/.bin/esbuild" ] || npm --prefix "$sdk" ci --include=dev --ignore-scripts
work=$(mktemp -d) running=
trap 'kill $running 2>/dev/null || true; wait; rm -rf "$work"' EXIT
trap exit INT TERM
"$sdk/node_modules/.bin/esbuild" "$site/page.ts" --bundle --format=esm --outfile="$work/page.mjs" --log-level=warning
cp "$site/server.ts" "$work/server.mts"
cp "$site/index.html" "$site/style.css" "$top/fleet/dev/page/sample.webm" "$top"/fleet/dev/page/emotes/*.svg "$work"

"$BARRAGE" dev --data "$work/data" --http 127.0.0.1:0 --tcp 127.0.0.1:0 >"$work/log" &
running=$!
until grep -qs Ctrl-C "$work/log"; do kill -0 $running; sleep 0.1; done
printed() { sed -n "s|.*$1\([^ ]*\).*|\1|p" "$work/log"; }
"$BARRAGE" room policy apply "$site/policies.yaml" --server "$(printed CORE_SERVER=)" --tls "$work/data/operator" >/dev/null
echo "console  $(printed '  console  *')"
EDGE=$(printed '  open  *') TOKEN_KEY=$work/data/visitors/token.key node "$work/server.mts" &
running="$running $!"
wait $!
