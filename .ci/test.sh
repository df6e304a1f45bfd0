#!/usr/bin/env bash
# The test runs of "make test" (short) and "make test-long" (long), as one stream of JSON for gotestsum.
# Usage: test.sh short|long PACKAGES [flags of go test]
set -uo pipefail
cd "$(dirname "$0")/.."
GO=${GO:-go}
length=$1
read -ra patterns <<<"$2"
shift 2

# The race detector makes code five to ten times slower, and has nothing to find in one goroutine.
concurrent() { # directory
  [[ $1 != */system/sim ]] && # its goroutines take turns
    [[ $1 != */system/sim/sending ]] && # its fixed seeds would take minutes; the scheduled job has the detector
    [[ $1 != */apptest/judge ]] && # it only uses sync.OnceValue
    grep -qE '^\s*go \w|"sync(/atomic)?"$|/sync/|/httptest"|AfterFunc' "$1"/*.go
}

packages=$("$GO" list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.Dir}}{{end}}' "${patterns[@]}") || exit
plain=() raced=()
while read -r package dir; do
  if [ -z "$package" ] || { [ "$length" = long ] && ! grep -q '^func TestLong' "$dir"/*_test.go; }; then
    continue
  elif [ -n "${RACE:-}" ] && concurrent "$dir"; then
    raced+=("$package")
  else
    plain+=("$package")
  fi
done <<<"$packages"

# The long tests are left out, not skipped, so that the summary lists only what this machine cannot run.
selection=(-short -skip=^TestLong) failed=0
if [ "$length" = long ]; then selection=(-run=^TestLong); fi
# Go's cache of test results does not see what a child process compiles or runs, so no package uses it.
selection+=(-count=1)
if ((${#plain[@]})); then
  "$GO" test -json "${selection[@]}" "$@" "${plain[@]}" || failed=1
fi
if ((${#raced[@]})); then
  # These packages compute much and share no memory of ours. race_on_test.go of notifyd has the same flags.
  uninstrumented=(-gcflags=regexp/...=-race=false -gcflags=compress/...=-race=false)
  # Without this setting, each process that has the race detector sleeps for a second when it ends.
  CGO_ENABLED=1 GORACE="atexit_sleep_ms=0 ${GORACE:-}" "$GO" test -json -race "${uninstrumented[@]}" "${selection[@]}" "$@" "${raced[@]}" || failed=1
fi
exit $failed
