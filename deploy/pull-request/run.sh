#!/bin/bash
# Runs one step of a pull request check, for the GitHub Action, the GitLab jobs and the gates in deploy/nightly:
#   run.sh lint | certify | gate [flags of vaultproof upgrade gate, such as --context]
# The exit code is vaultproof's. The variables are:
#   VP_MANIFESTS, VP_BASE, VP_ACCEPTED, VP_PROFILE, VP_REQUIRE_PROMISES, VP_UNSEAL
#                        the inputs of .github/actions/manifests/action.yml, except for the profile "none"
#   VP_ARTIFACTS         the directory of the results (default vaultproof-report)
#   VP_FORMAT            the output format of lint
#   VP_PROGRAM           a binary to use instead of building one
# Only for the gate:
#   VP_BASE_REF          the deployed Git revision, unless VP_BASE is set
#   VP_TO                the new version or image, if the tag is not a version
#   VP_UNSEAL_KEYS       the unseal keys, separated by commas
#   VP_UPGRADE_ACCEPTED  a second file of accepted findings
# The gate writes lint.json and upgrade-gate.xml. upgrade-check.xml and, after a rehearsal, upgrade-rehearse.xml divide
# the same JUnit results, so collect only one form.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
manifests=${VP_MANIFESTS:?set it to the file or directory with the rendered manifests}
artifacts=$(realpath -m -- "${VP_ARTIFACTS:-vaultproof-report}")
program=$(realpath -m -- "$(command -v -- "${VP_PROGRAM:-}" || echo "${VP_PROGRAM:-$root/bin/vaultproof}")")
mkdir -p "$artifacts"

build() { [ -x "$program" ] || go build -C "$root" -o "$program" ./suites/cmd/vaultproof; }
copy_if_exists() { [ ! -e "$1" ] || cp "$1" "$2"; }

flags=()
[ -z "${VP_ACCEPTED:-}" ] || flags+=("--accepted=$(realpath -- "$VP_ACCEPTED")")

case ${1:-} in
lint)
  build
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
  # With --unseal=false, nothing would unseal a Vault that has no unsealer.
  [ "${VP_UNSEAL:-false}" = false ] || flags+=("--unseal=$VP_UNSEAL")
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
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  if [ -z "${VP_BASE:-}" ]; then
    mkdir "$work/base"
    git archive --end-of-options "${VP_BASE_REF:?set it to the Git revision that is deployed, or set VP_BASE}" |
      tar -x -C "$work/base"
    export VP_BASE=$work/base/$manifests
    if [ ! -e "$VP_BASE" ]; then
      echo "$manifests does not exist in $VP_BASE_REF: commit the deployed manifests there first, or set VP_BASE" >&2
      exit 2
    fi
  fi
  lint_flags=("${flags[@]}" "--base=$VP_BASE")
  if [ -n "${VP_UNSEAL_KEYS:-}" ]; then
    tr -s ', ' '\n' <<<"$VP_UNSEAL_KEYS" | (umask 077 && cat >"$work/keys")
    echo 'sharesFile: keys' >"$work/target.yaml"
    flags+=("--target=$work/target.yaml")
    unset VP_UNSEAL_KEYS
  fi
  [ -z "${VP_UPGRADE_ACCEPTED:-}" ] || flags+=("--accepted=$VP_UPGRADE_ACCEPTED")
  [ -z "${VP_TO:-}" ] || flags+=("--to=$VP_TO")
  build
  # This only adds lint's files and annotations. The gate decides the exit code.
  "$program" lint -o json "${lint_flags[@]}" -- "$manifests" >"$artifacts/lint.json" 2>/dev/null || true
  if [ -n "${VP_FORMAT:-}" ]; then
    bash "${BASH_SOURCE[0]}" lint || true
  else
    bash "${BASH_SOURCE[0]}" lint >/dev/null 2>&1 || true
  fi

  rm -f "$artifacts/latest-upgrade" "$artifacts/summary.md" "$artifacts"/upgrade-{gate,check,rehearse}.xml
  status=0
  "$program" upgrade gate "--manifests=$manifests" "--base=$VP_BASE" "--artifacts=$artifacts" \
    "--junit=$artifacts/upgrade-gate.xml" "${flags[@]}" "$@" || status=$?
  copy_if_exists "$artifacts/latest-upgrade/report.md" "$artifacts/summary.md"
  # A gate that ends without a report has no file for each step, and its error counts for the first step.
  copy_if_exists "$artifacts/upgrade-gate.xml" "$artifacts/upgrade-check.xml"
  copy_if_exists "$artifacts/latest-upgrade/upgrade-check.xml" "$artifacts/upgrade-check.xml"
  copy_if_exists "$artifacts/latest-upgrade/upgrade-rehearse.xml" "$artifacts/upgrade-rehearse.xml"
  exit "$status"
  ;;
*)
  echo "usage: run.sh lint|certify|gate" >&2
  exit 2
  ;;
esac
