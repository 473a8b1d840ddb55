#!/usr/bin/env bash
# Installs the npm packages that real-json.ts takes its messages from into the cache, once, and prints their folder.
#   BAYOU_CACHE   where to keep them (default ~/.cache/bayou)
set -euo pipefail
dir="${BAYOU_CACHE:-$HOME/.cache/bayou}/real-json"
packages=(@octokit/webhooks-examples@7.6.1 vega-datasets@3.3.1 world-countries@5.1.0 web-features@3.50.0
  commonmark-spec@0.31.2 mdast-util-from-markdown@2.1.0 winston@3.19.0
  @opentelemetry/api@1.10.0 @opentelemetry/{resources,sdk-logs,sdk-trace}@3.2.0 @opentelemetry/otlp-transformer@0.303.0)
mkdir -p "$(dirname "$dir")"
(
  if command -v flock >/dev/null; then flock 9; fi
  if [ "$(cat "$dir/.packages" 2>/dev/null || true)" != "${packages[*]}" ]; then
    rm -rf "$dir"
    npm install --prefix "$dir" --ignore-scripts --no-audit --no-fund --loglevel error "${packages[@]}"
    printf '%s' "${packages[*]}" >"$dir/.packages"
  fi
) 9>"$dir.lock" >&2
echo "$dir"
