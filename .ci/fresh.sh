#!/usr/bin/env bash
# make fresh: runs the README's commands on the last commit, in a minimal Debian that has only what
# the README names. It needs root and mmdebstrap, and leaves nothing behind.
#
#   WORKFLOW=1   run the steps of the job "test" of .github/workflows/ci.yml instead
#   STEPS=…      run these commands instead, one on each line
#   SUITE=trixie use this release of Debian; the default is bookworm, which is Debian 12
#   WARM=1       share this machine's Go caches, which saves the first builds
#
# It uses the Go that runs here, so GOTOOLCHAIN=go1.27.3 chooses another one.
set -euo pipefail
cd "$(dirname "$0")/.."
GO=${GO:-go}

# enter runs in mount and process namespaces of its own, so its mounts and processes end with it.
enter() { # root
  local root=$1 dir step start
  share() { mkdir -p "$root$2" && mount --rbind "$1" "$root$2"; }
  # With chroot, the kernel would refuse the user namespaces of "mailproof test".
  mount --bind "$root" "$root"
  mount -t proc proc "$root/proc"
  for dir in /dev /sys; do share $dir $dir; done
  share "$("$GO" env GOROOT)" /usr/local/go
  mount -o remount,bind,ro "$root/usr/local/go"
  local variables=(HOME=/root PATH=/usr/local/go/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
    "GOPROXY=$("$GO" env GOPROXY)" GITHUB_WORKSPACE=/src "$agreement")
  for dir in ${WARM:+GOCACHE GOMODCACHE}; do
    share "$("$GO" env $dir)" /var/cache/$dir
    variables+=("$dir=/var/cache/$dir")
  done
  mapfile -t -O ${#variables[@]} variables < <(env | grep -iE '^(https?|no)_proxy=')
  cd "$root"
  pivot_root . mnt
  hash -r
  umount --lazy /mnt
  cd /src
  local times=()
  while read -r step; do
    echo "== fresh: $step"
    start=$SECONDS
    env -i "${variables[@]}" bash -ec "$step" </dev/null || { echo "fresh: FAILED after $((SECONDS - start)) s: $step"; exit 1; }
    times+=("$(printf '%5d s  %s' $((SECONDS - start)) "$step")")
  done <<<"$STEPS"
  printf '%s\n' "fresh: passed on $commit, Debian $(cat /etc/debian_version), $(head -n 1 /usr/local/go/VERSION)" "${times[@]}"
}

# The commands of the job's steps; each must fit on its "run:" line.
workflow_steps() {
  sed -n '/^  test:/,/^  gate:/s/^ *\(- \)\?run: //p' .github/workflows/ci.yml
}

if [ "$(id -u)" != 0 ] || ! command -v mmdebstrap >/dev/null; then
  echo "make fresh needs root, and mmdebstrap (apt-get install mmdebstrap)" >&2
  exit 64
fi
# Go needs the certificates. A job's container has neither git nor make.
packages=ca-certificates,git,make agreement=YES=1
if [ -n "${WORKFLOW:-}" ]; then
  packages=ca-certificates agreement=CI=true STEPS=$(workflow_steps)
fi
STEPS=${STEPS:-$'make demo\nmake chaos QUICK=1\nmake chaos\nmake test'}
commit=$(git rev-parse --short HEAD)

root=$(mktemp -d "${TMPDIR:-/var/tmp}/mailproof-fresh-XXXXXX")
trap 'rm -rf --one-file-system "$root"' EXIT
chmod 755 "$root"
echo "== fresh: building Debian ${SUITE:-bookworm} with $packages"
# The machine's own authorities, which a proxy may need, go in before the package makes its bundle.
unshare --mount mmdebstrap --quiet --variant=minbase --include=$packages \
  --setup-hook='mkdir -p "$1/usr/local/share" && { cp -rL /usr/local/share/ca-certificates "$1/usr/local/share/" || true; }' \
  "${SUITE:-bookworm}" "$root"
cp --remove-destination /etc/resolv.conf /etc/hosts "$root/etc/"
git clone --quiet --no-hardlinks . "$root/src"

export GO STEPS agreement commit
export -f enter
unshare --mount --pid --fork --kill-child bash -euo pipefail -c 'enter "$1"' fresh "$root"
