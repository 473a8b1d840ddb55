#!/usr/bin/env bash
# Unpacks Ceph of Debian 13 into the cache, once, with all its libraries, and prints the folder. It changes nothing else on the machine.
#   BAYOU_CACHE   where to keep it (default ~/.cache/bayou)
# Needs apt, and the keys of Debian's archive.
set -euo pipefail
dir="${BAYOU_CACHE:-$HOME/.cache/bayou}/ceph"
mkdir -p "$(dirname "$dir")"
(
  flock 9
  [ -d "$dir" ] && exit
  work=$(mktemp -d "$dir-XXXXXX")
  trap 'rm -rf "$work"' EXIT
  mkdir -p "$work"/{lists/partial,archives/partial,sources,root}
  touch "$work/status"
  echo 'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian trixie main' >"$work/sources.list"
  # The hooks of the machine would work on its own cache.
  printf '#clear APT::Update::%s;\n' Post-Invoke Post-Invoke-Success >"$work/apt.conf"
  apt=(apt-get -qq -c "$work/apt.conf" -o Dir::State="$work" -o Dir::State::status="$work/status" -o Dir::Cache="$work"
    -o Dir::Etc::sourcelist="$work/sources.list" -o Dir::Etc::sourceparts="$work/sources")
  "${apt[@]}" update
  "${apt[@]}" install --yes --download-only --no-install-recommends radosgw ceph-mon ceph-osd
  for package in "$work"/archives/*.deb; do dpkg-deb -x "$package" "$work/root"; done
  mv "$work/root" "$dir"
) 9>"$dir.lock" >&2
echo "$dir"
