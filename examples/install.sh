#!/usr/bin/env bash
# Installs the libraries of the examples, each into its own folder, or as the Debian packages of its apt.txt: install.sh [NAME...]
set -euo pipefail
cd "$(dirname "$0")"
for name in "${@:-*/}"; do
	for folder in $name; do
		(
			cd "$folder"
			if [ -f requirements.txt ]; then
				python3 -m venv venv
				venv/bin/pip install --quiet --disable-pip-version-check -r requirements.txt
			elif [ -f package.json ]; then
				npm install --no-package-lock --no-audit --no-fund --silent
			elif [ -f go.mod ]; then
				go build -o app .
			elif [ -f pom.xml ]; then
				mvn --quiet --batch-mode package
			elif [ -f apt.txt ]; then
				mapfile -t packages <apt.txt
				dpkg --verify "${packages[@]}" &>/dev/null || go run ../../harness/internal/apt/aptinstall "${packages[@]}"
			fi
		)
		echo "${folder%/} is ready"
	done
done
