#!/bin/bash
# Runs one step of a pull request check, for the GitHub Action, the GitLab jobs and the gates in deploy/nightly:
#   run.sh lint | certify | gate [flags of the upgrade commands, such as --kubeconfig]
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
  # Not the default, because the sandbox unseals a Shamir seal itself, and then cannot verify re-unseal.
  flags+=("--require-promises=${VP_REQUIRE_PROMISES:-false}")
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
gate)
  shift
  deployed=$(mktemp -d)
  trap 'rm -rf "$deployed"' EXIT
  if [ -z "${VP_BASE:-}" ]; then
    git archive --end-of-options "${VP_BASE_REF:?set it to the Git revision that is deployed, or set VP_BASE}" |
      tar -x -C "$deployed"
    export VP_BASE=$deployed/$manifests
    if [ ! -e "$VP_BASE" ]; then
      echo "$manifests does not exist in $VP_BASE_REF: commit the deployed manifests there first, or set VP_BASE" >&2
      exit 2
    fi
  fi
  bash "${BASH_SOURCE[0]}" lint

  # CI images often lack jq. The JSON is indented, and has no line break inside a string.
  "$program" lint -o json "${flags[@]}" "--base=$VP_BASE" -- "$manifests" >"$artifacts/lint.json"
  version() { sed -n '/^  "upgrade": {/,/^  }/s/^    "'"$1"'": "\(v\{0,1\}[0-9][^"]*\)".*/\1/p' "$artifacts/lint.json"; }
  from=$(version from)
  to=${VP_TO:-$(version to)}
  if [ -z "$to" ]; then
    echo "cannot determine whether Vault's version changes: use a version as the tag of its image, or set VP_TO" >&2
    exit 2
  fi
  if [ "$to" = "$from" ]; then
    echo "Vault stays at version $to, so there is no upgrade to test."
    exit 0
  fi
  "$program" upgrade check "--to=$to" "--junit=$artifacts/upgrade-check.xml" \
    ${VP_UPGRADE_ACCEPTED:+"--accepted=$VP_UPGRADE_ACCEPTED"} "$@"
  "$program" upgrade rehearse "--to=$to" "--junit=$artifacts/upgrade-rehearse.xml" "$@"
  ;;
*)
  echo "usage: run.sh lint|certify|gate" >&2
  exit 2
  ;;
esac
