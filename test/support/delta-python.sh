#!/usr/bin/env bash
# Makes the Python environment in which the foreign Delta readers run (delta-rs, Polars and DuckDB's delta extension, pinned), Iceberg readers
# and Confluent's serializers with protoc, and prints the path of its python. Does nothing but print when the environment is there already.
#   BAYOU_CACHE   where to keep it (default ~/.cache/bayou)
#   PYTHON        the interpreter to make it with (default: that of .python-version, since DuckDB 1.5 has no build for a newer one)
set -euo pipefail
dir="${BAYOU_CACHE:-$HOME/.cache/bayou}/readers-venv"
packages=(deltalake==1.8.0 pyarrow polars==2.2.0 duckdb==1.5.5 duckdb-extension-delta==1.5.5 duckdb-extension-httpfs==1.5.5
  'confluent-kafka[avro,json,protobuf]==2.17.0' grpcio-tools==1.86.1
  pyiceberg==0.12.0 duckdb-extension-iceberg==1.5.5 duckdb-extension-avro==1.5.5)
# The one release that commits an OPTIMIZE which has collided with a merge. The tests of Bayou's repair put its folder on PYTHONPATH.
colliding=deltalake==1.6.6
wanted="${packages[*]} $colliding"
if [ ! -x "$dir/bin/python" ] || [ "$(cat "$dir/.packages" 2>/dev/null || true)" != "$wanted" ]; then
  mkdir -p "$(dirname "$dir")"
  (
    # Two callers at once take turns; the second one finds the work done.
    if command -v flock >/dev/null; then flock 9; fi
    if [ "$(cat "$dir/.packages" 2>/dev/null || true)" != "$wanted" ]; then
      rm -rf "$dir"
      "${PYTHON:-python$(<"$(dirname "${BASH_SOURCE[0]}")/../../.python-version")}" -m venv "$dir"
      "$dir/bin/python" -m pip install --quiet --disable-pip-version-check "${packages[@]}"
      "$dir/bin/python" -m pip install --quiet --disable-pip-version-check --no-deps --target "$dir/colliding" "$colliding"
      printf '%s' "$wanted" > "$dir/.packages"
    fi
  ) 9>"$dir.lock" >&2
fi
printf '%s\n' "$dir/bin/python"
