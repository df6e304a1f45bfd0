#!/usr/bin/env bash
# The test runs of "make test-unit" (unit), "make test" (short) and "make test-long" (long), as one stream of JSON
# for gotestsum. RACE=1 turns the race detector on.
# Usage: test.sh unit|short|long PACKAGES [flags of go test]
set -uo pipefail
cd "$(dirname "$0")/.."
GO=${GO:-go}
suite=$1
read -ra patterns <<<"$2"
flags=("${@:3}")
failed=0

# Every server runs under a guardian, which TestMain must set up, by itself or through teststack.
tier_of() { # directory
  if ! grep -qE '^\s+"mailproof/harness/infra/(guardian|teststack)"$' "$1"/*_test.go; then
    echo unit
  elif grep -qE '\b(RabbitMQ|Kafka): +true|\bRabbitNodes:' "$1"/*_test.go; then
    echo brokers
  else
    echo servers
  fi
}

# The race detector makes code five to ten times slower, and has nothing to find in one goroutine.
concurrent() { # directory
  [[ $1 != */system/sim ]] && # its goroutines take turns
    [[ $1 != */system/sim/sending ]] && # its fixed seeds would take minutes; the scheduled job has the detector
    [[ $1 != */apptest/judge ]] && # it only uses sync.OnceValue
    grep -qE '^\s*go \w|"sync(/atomic)?"$|/sync/|/httptest"|AfterFunc' "$1"/*.go
}

# The packages with the most test code start first, so that no core is idle while the last one runs.
largest_first() { # directories
  local dir
  for dir; do echo "$(cat "$dir"/*_test.go | wc -c) $dir"; done | sort -rn | cut -d ' ' -f 2-
}

# Runs a command of go on the packages in $dirs, with the race detector for those that get it.
go_on_dirs() { # command, flags
  local dir plain=() raced=()
  for dir in "${dirs[@]}"; do
    if [ "${RACE:-0}" != 0 ] && concurrent "$dir"; then raced+=("$dir"); else plain+=("$dir"); fi
  done
  if ((${#plain[@]})); then
    "$GO" "$@" "${plain[@]}" || failed=1
  fi
  if ((${#raced[@]})); then
    # Without this setting, each process that has the race detector sleeps for a second when it ends.
    CGO_ENABLED=1 GORACE="atexit_sleep_ms=0 ${GORACE:-}" "$GO" "$1" -race "${@:2}" "${raced[@]}" || failed=1
  fi
}

select_tier() { # tier
  local dir chosen=()
  for dir in "${all[@]}"; do
    if [ "$(tier_of "$dir")" = "$1" ]; then chosen+=("$dir"); fi
  done
  mapfile -t dirs < <(largest_first "${chosen[@]}")
}

# Tests wait much of their time, so more packages run than the machine has cores, as far as its free memory allows.
at_a_time() { # packages for each core, MB for each package
  local by_cores=$(($1 * $(nproc))) free_kb by_memory
  free_kb=$(awk '$1 == "MemAvailable:" { print $2 }' /proc/meminfo)
  by_memory=$((free_kb / 1024 / $2))
  echo $((by_cores < by_memory ? by_cores : by_memory > 0 ? by_memory : 1))
}

# Go's cache of test results does not see what a child process compiles or runs, so no package uses it.
# The long tests are left out, not skipped, so that the summary lists only what this machine cannot run.
short_tests() { # packages at a time
  go_on_dirs test -json -count=1 -short -skip=^TestLong -p "$1" "${flags[@]}"
}

listed=$("$GO" list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}' "${patterns[@]}") || exit
mapfile -t all < <(grep . <<<"$listed")

if [ "$suite" = long ]; then
  dirs=()
  for dir in "${all[@]}"; do
    if grep -q '^func TestLong' "$dir"/*_test.go; then dirs+=("$dir"); fi
  done
  go_on_dirs test -json -count=1 -run=^TestLong -p "$(at_a_time 2 1500)" "${flags[@]}"
  exit $failed
fi

select_tier unit
if [ "$suite" = unit ] && ((${#dirs[@]} == 0)); then
  echo "no package of \"${patterns[*]}\" has tests that run without servers: use \"make test\"" >&2
  exit 2
fi
short_tests "$(at_a_time 2 700)"
if [ "$suite" = unit ]; then exit $failed; fi

select_tier servers
short_tests "$(at_a_time 2 700)"

# A broker can miss its timeouts beside a compiler. So first compile the tests, and the programs with crash points
# that they build.
select_tier brokers
go_on_dirs list -export -test >/dev/null
go_on_dirs list -export -tags failpoint >/dev/null
short_tests "$(at_a_time 1 2000)"
exit $failed
