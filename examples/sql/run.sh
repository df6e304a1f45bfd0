#!/usr/bin/env bash
# Tests the examples of docs/system/send-in-a-transaction.md against monolithd. Arguments go to go test.
# Needs Postgres, Python with venv, PHP with pdo_pgsql, JDK 25 and Maven.
set -euo pipefail
cd "$(dirname "$0")"
fail() { echo "sql-examples: $1" >&2; exit 1; }
php --ri pdo_pgsql &>/dev/null || fail "PHP or its driver is missing: install php-cli and php-pgsql"
command -v mvn >/dev/null || fail "Maven is missing: install it, and JDK 25"
rm -rf java/target # it may have another version of the driver
../install.sh sql/python sql/java
javac --release 25 -cp 'java/target/dependency/*' -d java/target/classes java/*.java
"${GO:-go}" test ../../system/monolith -count=1 -vet=off -v -run '^TestSQLExamplesOfTheManual$' -all-languages "$@"
