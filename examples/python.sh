#!/usr/bin/env bash
# Makes a Python environment with the packages in EXAMPLE/requirements.txt, unless it exists, and prints the path of its python.
#
#   examples/python.sh EXAMPLE     the environment is in ~/.cache/bayou or $BAYOU_CACHE, and is made with the Python of .python-version or $PYTHON
set -euo pipefail
name=$(basename "$1")
wanted=$(dirname "${BASH_SOURCE[0]}")/$name/requirements.txt
dir=${BAYOU_CACHE:-$HOME/.cache/bayou}/examples/$name
if ! cmp -s "$wanted" "$dir/requirements.txt" || [ ! -x "$dir/bin/python" ]; then
  {
    echo "Installing the Python packages of this example into $dir, once"
    "${PYTHON:-python$(<"$(dirname "${BASH_SOURCE[0]}")/../.python-version")}" -m venv --clear "$dir"
    "$dir/bin/python" -m pip install --disable-pip-version-check --requirement "$wanted"
    cp "$wanted" "$dir/requirements.txt"
  } >&2
fi
printf '%s\n' "$dir/bin/python"
