# Starts MinIO and a broker on free ports for the example in the folder $here, and ends them and all of $pids when the shell exits.
# To be sourced. The flags of the broker and the steps of `follow_readme` come from the example's README.md. $http turns the HTTP port on.
root=$(cd "$here/../.." && pwd)
node=$root/node_modules/node/bin/node
work=$(mktemp -d)
pids=()
finish() {
  # The last one first: a broker that stops still writes to its store.
  for ((at = ${#pids[@]} - 1; at >= 0; at--)); do
    kill "${pids[at]}" 2>/dev/null || true
    wait "${pids[at]}" 2>/dev/null || true
  done
  if [ -n "${KEEP:-}" ]; then echo "kept $work"; else rm -rf "$work"; fi
}
trap finish EXIT

free_port() { "$node" -e "require('net').createServer().listen(0, '127.0.0.1', function () { console.log(this.address().port); this.close() })"; }
until_line() { # until_line FILE TEXT SECONDS
  for _ in $(seq $(($3 * 10))); do
    if grep -q "$2" "$1" 2>/dev/null; then return 0; fi
    sleep 0.1
  done
  echo "no '$2' within $3 s:" >&2
  cat "$1" >&2
  exit 1
}

if [ -f "$here/requirements.txt" ]; then
  python=$("$root/examples/python.sh" "$here")
  PATH=$(dirname "$python"):$PATH
fi

# Not in the background, so that a first build says what it does.
"$node" "$root/scripts/minio.ts" --build-only >/dev/null
"$node" "$root/scripts/minio.ts" --port "$(free_port)" --dir "$work/minio" >"$work/minio.env" 2>"$work/minio.log" &
pids+=($!)
until_line "$work/minio.env" AWS_SECRET_ACCESS_KEY 120
source <(grep ^export "$work/minio.env")

read -ra flags < <(sed -n 's/^npm start -- //p' "$here/README.md")
"$node" "$root/src/main.ts" serve --listen 127.0.0.1:0 --http "${http:-off}" "${flags[@]}" --log-format json >"$work/broker.log" &
pids+=($!)
until_line "$work/broker.log" '"ready"' 60
BROKER=$(grep '"ready"' "$work/broker.log" | sed 's/.*"kafka":"\([^"]*\)".*/\1/')
export BROKER BAYOU_BROKER=$BROKER NODE_NO_WARNINGS=1 PYTHONDONTWRITEBYTECODE=1
unset BAYOU_URL
if [ -n "${http:-}" ]; then
  BAYOU_URL=$(grep '"ready"' "$work/broker.log" | sed 's/.*"console":"\([^"]*\)".*/\1/')
  export BAYOU_URL=${BAYOU_URL%/}
fi
PATH=$(dirname "$node"):$PATH

# Runs the block that begins with `cd examples/`, and waits for the commands that it starts in the background.
follow_readme() {
  local step pid steps=0 background=()
  cd "$root"
  while IFS= read -r -u 3 step; do
    echo "\$ $step"
    eval "$step" 3<&-
    steps=$((steps + 1))
    if [[ $step == *'&' ]]; then pids+=($!) background+=($!); fi
  done 3< <(sed -n '/^cd examples\//,/^```/p' "$here/README.md" | sed '$d')
  # A README without that block fails here.
  ((steps > 0))
  for pid in "${background[@]}"; do wait "$pid"; done
}
