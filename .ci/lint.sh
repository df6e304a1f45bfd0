#!/usr/bin/env bash
# make lint: everything a machine can see of the repository. Prints each breach
# and exits 1 if there was one.
set -uo pipefail
cd "$(dirname "$0")/.."
GO=${GO:-go}
failed=0

step() { # name, command...
  local name=$1 out status=0
  shift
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
untidy() { "$GO" mod tidy -diff; }
# No password, no name of a package registry, no path of one machine (M6-14,
# TRAP-M6-12). Words that such a line would have to contain:
forbidden() {
  git grep -nIE 'proxy\.golang\.org|repo1?\.maven|registry\.npmjs|pypi\.org|deb\.debian\.org|/home/[a-z]|/root/' -- . ':!.ci/lint.sh' ':!go.sum'
  git grep -nIE '(password|passwd|secret)[[:space:]]*[:=]+[[:space:]]*"[^"$<{%]{6,}"' -- '*.go' '*.yml' '*.yaml' '*.json' ':!*_test.go'
  return 0
}
# What each folder may import; prints each breach.
imports() {
  "$GO" list -f '{{$p := .ImportPath}}{{range .Imports}}{{$p}} {{.}}{{"\n"}}{{end}}' ./... | grep ' mailproof/' | awk '
    $1 ~ /^mailproof\/system/  && $2 !~ /^mailproof\/system/ { print $1 " must not import " $2 }
    $1 ~ /^mailproof\/fakes/   && $2 !~ /^mailproof\/fakes/  { print $1 " must not import " $2 }
    $1 ~ /^mailproof\/harness/ && $2 !~ /^mailproof\/(harness|fakes)/ && !($1 == "mailproof/harness/targets" && $2 == "mailproof/system/contract") { print $1 " must not import " $2 }
    $1 ~ /^mailproof\/(scenarios|benchmarks|reports|loadgen)/ && $2 ~ /^mailproof\/(system|cmd)/ { print $1 " must not import " $2 }'
}
# Words that docs/glossary.md replaced, in documents, templates and messages.
words() {
  local old='doorbells?|far side|rung|copies (more|beyond)|raw floors?|at rest|struck|doubled|unplugs?|nobody knows|the row decides'
  git grep -niwE "$old" -- '*.md' '*.tmpl' '*.html'
  git grep -niE "\"([^\"]* )?($old)[ ,.:;\"]" -- '*.go' ':!*_test.go'
  return 0
}
shell_syntax() { local f; for f in $(git ls-files "*.sh") .ci/run; do bash -n "$f"; done; }

step gofumpt unformatted
step vet "$GO" vet ./...
step staticcheck "$GO" tool staticcheck ./...
step go.mod untidy
step imports imports
step shell shell_syntax
step contents forbidden
step words words
if [ -d harness/mutants ]; then step mutants "$GO" run ./cmd/mailproof mutants --check; fi
exit $failed
