#!/usr/bin/env bash
# Lets users other than root make namespaces, which Ubuntu 24.04 restricts even in a privileged container.
# GitHub's machines are thrown away after the job; the settings of any other are its owner's.
set -euo pipefail
setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
if [ "${RUNNER_ENVIRONMENT:-}" = github-hosted ] && [ -e $setting ]; then
  echo 0 >$setting
fi
