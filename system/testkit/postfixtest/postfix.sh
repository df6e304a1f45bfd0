#!/bin/bash
# Maintains and breaks Debian's Postfix while notifyd and monolithd send to it. It needs their binaries in bin/.
# Postfix is unpacked, not installed. It delivers into a folder, has only a loopback interface, and ends with the test.
# Arguments go to the test, such as -test.run /milter.
set -euo pipefail
[ "$(id -u)" = 0 ] || { echo "Postfix must be started by root" >&2; exit 1; }
cd "$(dirname "$0")/../../.."
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
chmod 755 "$dir"
go test -vet=off -tags postfix -c -o "$dir/test" ./system/testkit/postfixtest
cp -R bin/notifyd bin/monolithd packaging/postfix "$dir"
(cd "$dir" && apt-get -qq -o APT::Sandbox::User=root download postfix sasl2-bin libsasl2-modules libsasl2-modules-db logrotate libpopt0)
for package in "$dir"/*.deb; do dpkg -x "$package" "$dir"; done
mkdir -p runs/postfix

# The mount namespace is for the disk of each Postfix.
POSTFIX_ROOT=$dir unshare --net --pid --mount-proc --kill-child bash -ec '
  ip link set lo up
  "$0/test" -test.timeout 20m -test.artifacts -test.outputdir runs/postfix "$@" || exit' "$dir" "$@"
