#!/usr/bin/env bash
# Tests the examples, and rewrites the table in docs/test/engines.md: run.sh [SEED...]
# Those that know the variable CAREFUL are tested a second time with it.
set -euo pipefail
cd "$(dirname "$0")/.."
seeds=("${@:-1}")
export FAULTS MAILPROOF_SNAPSHOTS=off
FAULTS=$(go run ./apptest/enginetable --faults)
for seed in "${seeds[@]}"; do
	out=runs/engines/$seed
	mkdir -p "$out"
	for file in examples/*/mailproof.yaml; do
		folder=$(dirname "$file")
		echo "CAREFUL= $(basename "$folder")"
		if grep -rqs --exclude-dir={venv,node_modules,target} CAREFUL "$folder"; then echo "CAREFUL=1 $(basename "$folder")"; fi
	done | xargs -P 8 -L 1 sh -c '
		export "$2"
		name=$3${CAREFUL:+-careful}
		echo "$name begins"
		bin/mailproof test "examples/$3/mailproof.yaml" --seed "$0" --jobs 1 --only "$FAULTS" --out "$1/$name" > "$1/$name.log" 2>&1
		echo "$name ended with exit code $?: $1/$name.log"' "$seed" "$out"
done
table=$(go run ./apptest/enginetable "${seeds[@]/#/runs/engines/}")
go run ./internal/docgen/measured docs/test/engines.md <<<"$table"
