#!/usr/bin/env bash
# Runs the scenario "upgrade" from the first and the last release, under each policy. Arguments go to "mailproof chaos".
set -euo pipefail
cd "$(dirname "$0")/.."
# The generated reference lists the variants, oldest release first.
variants=$(grep -oE '[a-z-]+-from-[0-9a-f]{7,}' docs/reference/scenarios.md)
first=$(sed -n '1s/.*-from-//p' <<<"$variants")
last=${variants##*-from-}
mapfile -t selection < <(sed -nE "/-from-($first|$last)\$/s|^|--scenario=upgrade/|p" <<<"$variants")
exec bin/mailproof chaos "${selection[@]}" "$@"
