#!/bin/bash
# Runs one step of a pull request check, for the GitHub Action and the GitLab job: run.sh lint|certify
# README.md describes the variables. The exit code is vaultproof's.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
manifests=${VP_MANIFESTS:?set it to the file or directory with the rendered manifests}
artifacts=$(realpath -m -- "${VP_ARTIFACTS:-vaultproof-report}")
program=$(realpath -m -- "$(command -v -- "${VP_PROGRAM:-}" || echo "${VP_PROGRAM:-$root/bin/vaultproof}")")
mkdir -p "$artifacts"

flags=()
[ -z "${VP_ACCEPTED:-}" ] || flags+=("--accepted=$(realpath -- "$VP_ACCEPTED")")

case ${1:-} in
lint)
  [ -x "$program" ] || go build -C "$root" -o "$program" ./suites/cmd/vaultproof
  [ -z "${VP_BASE:-}" ] || flags+=("--base=$VP_BASE")
  # The last call reports the findings, or the error.
  "$program" lint -o sarif "${flags[@]}" -- "$manifests" >"$artifacts/lint.sarif" 2>/dev/null || true
  "$program" lint -o markdown "${flags[@]}" -- "$manifests" >"$artifacts/summary.md" 2>/dev/null || true
  exec "$program" lint -o "${VP_FORMAT:-text}" "${flags[@]}" -- "$manifests"
  ;;
certify)
  # As root, make installs missing packages and raises the inotify limit.
  [ -n "${VP_PROGRAM:-}" ] || make -C "$root" cluster
  flags+=("--manifests=$(realpath -- "$manifests")" "--profile=${VP_PROFILE:-failover}" "--artifacts=$artifacts")
  # The images are built from the checkout that contains the working directory.
  cd "$root"
  status=0
  "$program" certify "${flags[@]}" 2>&1 | tee "$artifacts/certify.txt" || status=$?
  {
    printf '\n## Vault on kind: exit code %d\n\n' "$status"
    # An indented code block keeps names from the manifests from being read as Markdown.
    sed '/^time=/d' "$artifacts/certify.txt" | tail -n 200 | tr '\r' '\n' | sed 's/^/    /'
  } >>"$artifacts/summary.md"
  exit "$status"
  ;;
*)
  echo "usage: run.sh lint|certify" >&2
  exit 2
  ;;
esac
