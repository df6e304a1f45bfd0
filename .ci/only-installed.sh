#!/usr/bin/env bash
# Runs a command while this machine shows only the programs that it would have after the README's
# set-up: Debian's required packages, Go, git, make, the optional C compiler, and what "make test"
# installs. A test that uses another program then fails here as it would on a fresh machine.
# The others are hidden in a mount namespace, so a full path finds nothing either.
set -euo pipefail
cd "$(dirname "$0")/.."
dirs=(/usr/bin /usr/sbin /usr/local/bin /usr/local/sbin)

if [ "$(id -u)" != 0 ] || ! command -v dpkg-query >/dev/null || ! unshare --mount true 2>/dev/null; then
  echo "hiding programs needs Debian, root and mount namespaces: the tests can use all that this machine has" >&2
  exec "$@"
fi

# Prints the installed packages that the named ones need, and the required ones.
needed_packages() {
  dpkg-query -W -f '${Package};${db:Status-Status};${Priority}${Essential};${Provides};${Pre-Depends}, ${Depends}\n' |
    sed -E 's/\([^)]*\)|:any| //g' | awk -F';' -v named="$*" '
      function add(name,   n, i, j, m, groups, choices) {
        if (!(name in depends)) name = provider[name]
        if (name == "" || name in seen) return name != ""
        seen[name]; print name
        n = split(depends[name], groups, ",")
        for (i = 1; i <= n; i++) {
          m = split(groups[i], choices, "|")
          for (j = 1; j <= m && !add(choices[j]); j++) {}
        }
        return 1
      }
      $2 == "installed" {
        depends[$1] = $5
        if ($3 ~ /^required|yes$/) named = named " " $1
        for (i = split($4, names, ","); i > 0; i--) provider[names[i]] = $1
      }
      END { for (k = split(named, roots, " "); k > 0; k--) add(roots[k]) }'
}

# Prints the programs that belong to none of the packages. A link of update-alternatives counts as its target.
other_programs() { # packages
  local -A owned
  local file
  while read -r file; do owned[/usr${file#/usr}]=1; done < <(dpkg -L "$@" | grep -E '/s?bin/')
  while IFS=$'\t' read -r file link; do
    if [[ $link == /etc/alternatives/* ]]; then link=$(readlink "$link"); else link=$file; fi
    [ -n "${owned[$file]:-}${owned[/usr${link#/usr}]:-}" ] || echo "$file"
  done < <(find "${dirs[@]}" -mindepth 1 -maxdepth 1 -printf '%p\t%l\n')
}

installed=$(bin/mailproof setup --tests --packages)
mapfile -t packages < <(needed_packages apt ca-certificates git make gcc libc6-dev $installed)
layers=$(mktemp -d)
trap 'rm -rf "$layers"' EXIT
chmod 755 "$layers"
mkdir -p "${dirs[@]/#/$layers}"
# To an overlay, this device in the top layer means that the file does not exist.
mknod "$layers/whiteout" c 0 0
other_programs "${packages[@]}" | sed "s|^|$layers|" | xargs -d '\n' -r -n 1 ln "$layers/whiteout"

PATH=$("${GO:-go}" env GOROOT)/bin:/usr/sbin:/usr/bin unshare --mount bash -ec '
  for dir in $1; do mount -t overlay overlay -o "lowerdir=$0$dir:$dir" "$dir"; done
  exec "${@:2}"' "$layers" "${dirs[*]}" "$@"
