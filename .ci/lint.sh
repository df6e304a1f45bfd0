#!/usr/bin/env bash
# make lint: everything a machine can see of the repository. Prints each breach
# and exits 1 if there was one. ONLY="vet imports" or SKIP=new-go choose steps.
set -uo pipefail
cd "$(dirname "$0")/.."
GO=${GO:-go}
failed=0 steps=0

step() { # name, command...
  local name=$1 out status=0
  shift
  if [[ " ${ONLY:-$name} " != *" $name "* || " ${SKIP:-} " == *" $name "* ]]; then return; fi
  steps=$((steps + 1))
  out=$("$@" 2>&1) || status=$?
  # On a machine that lints for the first time Go says what it fetches.
  out=$(grep -v '^go: downloading ' <<<"$out")
  if ((status == 0)) && [ -z "$out" ]; then
    printf 'lint  %-12s ok\n' "$name"
    return
  fi
  printf 'lint  %-12s FAILED\n%s\n' "$name" "$out"
  failed=1
}

unformatted() { git ls-files '*.go' | xargs "$GO" tool gofumpt -l; }
# go.mod must name exactly what is imported, pinned.
untidy() { "$GO" mod tidy -diff && "$GO" -C .ci mod tidy -diff; }
# No password, no name of a package registry, no path of one machine (M6-14,
# TRAP-M6-12). Words that such a line would have to contain:
forbidden() {
  git grep -nIE 'proxy\.golang\.org|repo1?\.maven|registry\.npmjs|pypi\.org|deb\.debian\.org|/home/[a-z]|/root/' -- . ':!.ci/lint.sh' ':!*go.sum'
  git grep -nIE '(password|passwd|secret)[[:space:]]*[:=]+[[:space:]]*"[^"$<{%]{6,}"' -- '*.go' '*.yml' '*.yaml' '*.json' ':!*_test.go'
  return 0
}
# The folders, from the bottom up. Each may import only those before it.
top_order="internal fakes loadgen harness reports apptest scenarios benchmarks packaging system cmd"
system_order="contract platform outbox provider render delivery send booking dispatch outcome watch intake ops wiring notifyd monolith cmd testkit sim"
# Reads lines of an importer and an import, and prints those that break the order of the folders below a prefix.
upward_imports() { # prefix, order
  awk -v prefix="$1" -v order="$2" '
    function folder(path) { path = substr(path, length(prefix) + 1); sub(/\/.*/, "", path); return path }
    BEGIN { for (i = split(order, names); i > 0; i--) rank[names[i]] = i }
    index($1, prefix) != 1 { next }
    !(folder($1) in rank) { print prefix folder($1) " has no place in the order of .ci/lint.sh"; next }
    index($2, prefix) == 1 && rank[folder($2)] > rank[folder($1)] { print $1 " must not import " $2 ", which stands above it" }' | sort -u
}
# What each folder may import; prints each breach.
imports() {
  local edges
  edges=$("$GO" list -f '{{$p := .ImportPath}}{{range .Imports}}{{$p}} {{.}}{{"\n"}}{{end}}' ./...) || return 1
  upward_imports mailproof/ "$top_order" <<<"$edges"
  upward_imports mailproof/system/ "$system_order" <<<"$edges"
  grep ' mailproof/' <<<"$edges" | awk '
    $1 ~ /^mailproof\/system/ && $2 !~ /^mailproof\/(system|internal)\// { print $1 " must not import " $2 ": the system does not know its harness" }
    $2 == "mailproof/internal/testwait" && $1 !~ /test$/ { print $1 " must not import " $2 ", except in its tests" }
    $1 ~ /apptest\/(judge|facts|record|result|baseline|content)$/ && $2 !~ /^mailproof\/(internal\/|fakes\/(ledger|decode)$|harness\/(verify|summary)$|apptest\/(facts|record|result|content|joblog|faults|application)$)/ { print $1 " must not import " $2 }'
  # The simulations run the system's code, but expect nothing of it: from package contract they call only wire formats.
  # Their stand-in for bookingd is under test, so it may choose a key as bookingd does.
  git grep -noE '\bcontract\.[A-Z][A-Za-z]*\(' -- 'system/sim/*.go' ':!system/sim/bookingd_test.go' |
    grep -vE 'contract\.(Decode[A-Za-z]*|RoutingKey|RetryExchange|RetryQueue)\($' | sed 's/($/: a simulation must work out its expected values by itself/'
  # A verdict is a function of the records.
  local judge=apptest/judge facts=apptest/facts no_tests=':!*_test.go' dense
  git grep -nE '^\s"(os|net|context)(/.*)?"$|\bNow\(|time\.Since\(' -- "$judge/*.go" "$facts/*.go" "$no_tests" | sed 's/$/: the judge must not look at the machine/'
  # The checks read facts. Only those of the content take text apart: that of the emails.
  git grep -nE '"mailproof/(harness/faults|apptest/(faults|application))"|\.Events\b' -- "$judge/*.go" "$no_tests" | sed 's/$/: get this from package facts/'
  git grep -nE 'strings\.(Cut|Split|Fields|Index|Contains|Has)|regexp\.' -- "$judge/*.go" "$no_tests" ":!$judge/content*" | sed 's/$/: parse text in package facts/'
  dense=$(git grep -nE '((&&|\|\|).*){3}' -- "$judge/*.go" "$facts/*.go" "$no_tests")
  if (($(wc -l <<<"$dense") >= 15)); then sed 's/$/: name the parts of this condition/' <<<"$dense"; fi
  return 0
}
shell_syntax() { local f; for f in $(git ls-files "*.sh") .ci/run; do bash -n "$f"; done; }
# The fakes are for the tests of any Go program, and mailproof has some of its commands everywhere.
other_systems() {
  local os
  for os in windows darwin; do
    GOOS=$os "$GO" build ./fakes/... ./cmd/mailproof || { echo "on $os; a file that needs Linux begins with //go:build linux"; return 1; }
  done
}
# The last release's migrations are unchanged, and its promised Go API still works: see .ci/compatible.
compatible() { "$GO" -C .ci build -o ../bin/ci/ ./compatible && bin/ci/compatible "$1" 7a906158; }
# Go code that was written after this commit has no compressed statements: see .ci/plain.
plain() { "$GO" -C .ci build -o ../bin/ci/ ./plain && bin/ci/plain 34a8cde4; }
quietly() { local out; out=$("$@" 2>&1) || { echo "$out"; return 1; }; }

# Files that were added after this commit must pass the stricter linters. A moved file is not new.
strict_after=3ee7648
# The later names of that commit's files. It follows each move, because a file may have changed too much for one diff to see it.
moved_files() { # pattern
  local renames=(--name-status --find-renames --diff-filter=R)
  { git log --reverse --topo-order --format= "${renames[@]}" "$strict_after..HEAD" -- "$1" && git diff "${renames[@]}" HEAD -- "$1"; } |
    awk -F '\t' 'NR == FNR { old[$0]; next } $2 in old { old[$3]; print $3 }' <(git ls-tree -r --name-only "$strict_after") -
}
new_files() { # pattern
  if ! git cat-file -e "$strict_after^{commit}" 2>/dev/null; then
    echo "this clone lacks commit $strict_after: run \"git fetch --unshallow\"" >&2
    return 1
  fi
  git diff --name-only --find-renames --diff-filter=A "$strict_after" -- "$1" ':(glob,exclude)**/testdata/**' | grep -vxFf <(moved_files "$1")
  git ls-files --others --exclude-standard -- "$1" ':(glob,exclude)**/testdata/**'
}
module_of() { # file
  local dir=$1
  until dir=$(dirname "$dir") && [ -e "$dir/go.mod" ]; do :; done
  echo "$dir"
}
# golangci-lint reads whole packages, so what it says about older files is dropped.
new_go() {
  local files file linter module linters packages found status
  files=$(new_files '*.go') || return 1
  [ -n "$files" ] || return 0
  linter=$("$GO" -C .ci tool -n golangci-lint) || return 1
  for module in $(for file in $files; do module_of "$file"; done | sort -u); do
    mapfile -t packages < <(for file in $files; do [ "$(module_of "$file")" != "$module" ] || dirname "$PWD/$file"; done | sort -u)
    # The steps vet and staticcheck cover the main module, but no other.
    linters=(--default standard)
    if [ "$module" = . ]; then linters=(--default none --enable errcheck,ineffassign); fi
    status=0
    found=$(cd "$module" && "$linter" run --no-config "${linters[@]}" --allow-serial-runners --path-mode abs --color never \
      --max-issues-per-linter 0 --max-same-issues 0 --show-stats=false --output.text.print-issued-lines=false \
      --output.text.path stdout --issues-exit-code 0 "${packages[@]}" 2>&1) || status=$?
    found=${found//"$PWD/"/}
    # A package that does not compile is not linted at all.
    if ((status != 0)) || [[ $found == *"(typecheck)"* ]]; then echo "$found"; return 1; fi
    awk -F: 'NR == FNR { new[$0]; next } $1 in new' <(echo "$files") - <<<"$found"
  done
}
new_python() {
  local files tools=bin/ci/python
  files=$(new_files '*.py') || return 1
  [ -n "$files" ] || return 0
  { [ -e $tools/bin/pip ] || python3 -m venv $tools; } && quietly $tools/bin/pip install ruff==0.17.8 mypy==2.5.0 || return 1
  xargs $tools/bin/ruff check --quiet --no-cache <<<"$files"
  # One at a time, because two examples may both have an app.py. Tests need no annotations.
  grep -vE '(^|/)(tests?/|test_[^/]*$|conftest\.py$)|_test\.py$' <<<"$files" | xargs -r -n 1 $tools/bin/mypy \
    --disallow-untyped-defs --ignore-missing-imports --follow-imports silent --no-error-summary --cache-dir $tools/cache
}

step gofumpt unformatted
step vet "$GO" vet -tags postfix ./...
step staticcheck "$GO" tool staticcheck ./...
step plain plain
step new-go new_go
step new-python new_python
step go.mod untidy
step imports imports
step shell shell_syntax
step contents forbidden
step other-os other_systems
step api compatible api
step migrations compatible migrations
step guards quietly "$GO" -C .ci test -count=1 ./...
step mutants "$GO" run ./cmd/mailproof mutants --check
if ((steps == 0)); then
  echo "lint: ONLY=\"${ONLY:-}\" SKIP=\"${SKIP:-}\" leave no step; .ci/lint.sh names them"
  exit 1
fi
exit $failed
