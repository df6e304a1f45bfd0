#!/usr/bin/env bash
# "make install", "make uninstall" and "make dist"; docs/install.md explains their variables.
# It also runs with the bash 3.2 of macOS.
set -euo pipefail
cd "$(dirname "$0")/.."
umask 022
GO=${GO:-go}
nfpm=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.45.0 # later ones need a newer Go than go.mod asks for
services="bookingd notifyd monolithd"
bash_completion=share/bash-completion/completions/mailproof
zsh_completion=share/zsh/site-functions/_mailproof
fish_completion=share/fish/vendor_completions.d/mailproof.fish

fail() { echo "$1" >&2; exit 1; }

# The tag of this commit, or else its time and hash, so that apt takes a later commit for newer.
version_of_clone() {
  local version
  if [ ! -e .git ] || ! version=$(TZ=UTC git log -1 --no-show-signature --date=format-local:%Y%m%d%H%M%S --format=0.0.0+git%cd.%h 2>/dev/null); then
    echo 0.0.0+unknown
    return
  fi
  version=$(git describe --tags --exact-match --match 'v[0-9]*' 2>/dev/null || echo "$version")
  echo "${version#v}$(git diff --quiet HEAD -- || echo +modified)"
}

prepare() {
  command -v "$GO" >/dev/null || fail "there is no \"$GO\" on the PATH; with sudo, run: sudo env \"PATH=\$PATH\" make $1"
  version=${VERSION:-$(version_of_clone)}
  [[ $version =~ ^[0-9][0-9A-Za-z.+~-]*$ ]] || fail "VERSION is \"$version\", but must begin with a digit and have only letters, digits and . + ~ -"
  unset GOOS GOARCH
  host=$("$GO" env GOOS)/$("$GO" env GOARCH)
  # The programs are static, and name no path of this machine.
  GOFLAGS="$("$GO" env GOFLAGS) -trimpath -buildvcs=false"
  export CGO_ENABLED=0 GOFLAGS
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
}

# licences PACKAGE...: those of the libraries that are linked in.
licences() {
  local module dir file
  { echo "Go $("$GO" env GOROOT)"; "$GO" list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Dir}}{{end}}{{end}}' "$@" | sort -u; } |
    while read -r module dir; do
      for file in "$dir"/LICEN[CS]E* "$dir"/COPYING* "$dir"/NOTICE*; do
        if [ -n "$dir" ] && [ -f "$file" ]; then printf '\n== %s\n\n' "$module" && cat "$file"; fi
      done
    done
}

# build OS/ARCH FOLDER: all that belongs below a prefix. mailproof finds the services beside its real file.
build() {
  local os=${1%/*} arch=${1#*/} tree=$2 packages=./cmd/mailproof programs=mailproof name
  local lib=$tree/lib/mailproof doc=$tree/share/doc/mailproof
  echo "building mailproof $version for $1 (a few minutes with an empty build cache)"
  case $os in
  linux) for name in $services; do packages+=" ./system/cmd/$name" programs+=" $name"; done ;;
  windows) lib=$tree doc=$tree ;;
  esac
  mkdir -p "$lib" "$doc"
  GOOS=$os GOARCH=$arch "$GO" build -ldflags "-s -w -X main.release=$version" -o "$lib/" $packages
  if [ "$os" = linux ]; then
    echo "building the services again, with the crash points and the shiftable clock that some scenarios need"
    "$GO" run -exec "env GOARCH=$arch" ./packaging/internal/instrument "$lib/instrumented"
  fi
  cp -R README.md CHANGELOG.md CONTRIBUTING.md LICENSE docs "$doc/"
  GOOS=$os GOARCH=$arch licences $packages >"$doc/THIRD-PARTY-LICENSES"
  [ "$os" != windows ] || return 0
  if [ "$os" = linux ]; then mkdir -p "$doc/packaging" && cp -R packaging/postfix packaging/monolithd.service "$doc/packaging/"; fi

  mkdir -p "$tree/bin" "$tree/${bash_completion%/*}" "$tree/${zsh_completion%/*}" "$tree/${fish_completion%/*}"
  for name in $programs; do ln -s "../lib/mailproof/$name" "$tree/bin/$name"; done
  if [ ! -e "$work/mailproof" ]; then # one that runs here
    if [ "$1" = "$host" ]; then cp "$lib/mailproof" "$work/"; else "$GO" build -o "$work/" ./cmd/mailproof; fi
  fi
  "$work/mailproof" completion bash >"$tree/$bash_completion"
  "$work/mailproof" completion zsh >"$tree/$zsh_completion"
  "$work/mailproof" completion fish >"$tree/$fish_completion"
  chmod -R go+rX "$tree"
}

find_prefix() {
  if [ "$(id -u)" = 0 ] || [ -n "${DESTDIR:-}" ]; then prefix=${PREFIX:-/usr/local}; else prefix=${PREFIX:-$HOME/.local}; fi
  case $prefix in
  /*) ;;
  "~" | "~/"*) prefix=$HOME${prefix#"~"} ;; # only bash expands it in an argument of make
  *) prefix=$PWD/$prefix ;;
  esac
  prefix=${prefix%/}
  dest=${DESTDIR:-}$prefix
}

# A program of the same name that is no link of ours stays.
remove() {
  local name lib=$dest/lib/mailproof
  for name in mailproof $services; do
    if [ "$dest/bin/$name" -ef "$lib/$name" ]; then rm "$dest/bin/$name"; fi
    rm -f "$lib/$name" "$lib/instrumented/$name"
  done
  rm -rf "$dest/share/doc/mailproof" "$dest/$bash_completion" "$dest/$zsh_completion" "$dest/$fish_completion"
  rmdir "$lib/instrumented" "$lib" 2>/dev/null || true
}

install() {
  local dir file
  find_prefix
  prepare install
  for dir in bin lib share; do
    { mkdir -p "$dest/$dir" 2>/dev/null && [ -w "$dest/$dir" ]; } ||
      fail "$dest/$dir cannot be written: name another PREFIX, or run: sudo env \"PATH=\$PATH\" make install PREFIX=\"$prefix\""
  done
  build "$host" "$work/tree"
  remove
  (cd "$work/tree" && find . ! -type d) | while read -r file; do
    mkdir -p "$dest/${file%/*}"
    rm -f "$dest/$file"
    cp -P "$work/tree/$file" "$dest/$file"
    # Where bin is itself a link, "../lib" leads elsewhere.
    [ -e "$dest/$file" ] || ln -sf "$prefix/lib/mailproof/${file##*/}" "$dest/$file"
  done
  echo "installed $dest/bin/mailproof"
  if [ -z "${DESTDIR:-}" ] && ! [ "$(command -v mailproof)" -ef "$dest/bin/mailproof" ]; then
    echo "your PATH does not lead to it; run: export PATH=\"$prefix/bin:\$PATH\""
  fi
}

uninstall() {
  find_prefix
  [ -e "$dest/lib/mailproof/mailproof" ] || fail "mailproof is not installed in $dest: name the PREFIX of \"make install\""
  remove
  echo "removed mailproof from $dest"
}

# deb ARCH FOLDER moves the folder into the package.
deb() {
  local config=$PWD/packaging/nfpm.yaml out=$PWD/dist/mailproof_${version}_$1.deb
  mv "$2/share/zsh/site-functions" "$2/share/zsh/vendor-completions"
  cp LICENSE "$2/share/doc/mailproof/copyright"
  rm -rf "$work/usr" && mv "$2" "$work/usr"
  (cd "$work" && VERSION=$version ARCH=$1 "$GO" run "$nfpm" package --config "$config" --target "$out" >/dev/null)
}

dist() {
  local platform name
  prepare dist
  [[ $host == linux/* ]] || fail '"make dist" needs Linux'
  for platform in ${PLATFORMS:=$host darwin/arm64 windows/amd64}; do
    [[ $platform =~ ^(linux|darwin|windows)/(amd64|arm64)$ ]] ||
      fail "PLATFORMS has \"$platform\"; there are linux, darwin and windows, each with /amd64 or /arm64"
  done
  rm -rf dist && mkdir dist
  for platform in $PLATFORMS; do
    name=mailproof_${version}_${platform/\//_}
    build "$platform" "$work/$name"
    tar -C "$work" --owner 0 --group 0 --sort name -czf "dist/$name.tar.gz" "$name"
    if [[ $platform == linux/* ]]; then deb "${platform#*/}" "$work/$name"; fi
  done
  (cd dist && sha256sum mailproof_* >SHA256SUMS)
  ls dist/*
}

case ${1:-} in
install | uninstall | dist) "$1" ;;
*) fail "usage: $0 install | uninstall | dist" ;;
esac
