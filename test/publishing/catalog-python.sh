#!/usr/bin/env bash
# Makes a Python environment with moto's Glue server and the client of Unity Catalog, once, and prints the path of its python.
#   BAYOU_CACHE   where to keep it (default ~/.cache/bayou)
#   PYTHON        the interpreter to make it with (default: that of .python-version, since DuckDB 1.5 has no build for a newer one)
set -euo pipefail
dir="${BAYOU_CACHE:-$HOME/.cache/bayou}/catalog-venv"
packages=('moto[glue]==5.2.7' flask==3.1.3 flask-cors==6.0.5 unitycatalog-client==0.7.0)
mkdir -p "$(dirname "$dir")"
(
  if command -v flock >/dev/null; then flock 9; fi
  if [ ! -x "$dir/bin/python" ] || [ "$(cat "$dir/.packages" 2>/dev/null || true)" != "${packages[*]}" ]; then
    rm -rf "$dir"
    "${PYTHON:-python$(<"$(dirname "${BASH_SOURCE[0]}")/../../.python-version")}" -m venv "$dir"
    "$dir/bin/python" -m pip install --quiet --disable-pip-version-check --no-compile "${packages[@]}"
    printf '%s' "${packages[*]}" >"$dir/.packages"
  fi
) 9>"$dir.lock" >&2
printf '%s\n' "$dir/bin/python"
