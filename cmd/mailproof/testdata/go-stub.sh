#!/bin/sh -e
# Stands for "go" in "make install": mailproof becomes a copy of $SELF, and each service an empty file.
for last; do :; done
case $1 in
env) case $2 in GOOS) echo linux ;; GOARCH) echo amd64 ;; esac ;;
run) mkdir "$last" && touch "$last/bookingd" "$last/notifyd" ;;
build)
  until [ "$1" = -o ]; do shift; done
  out=$2 && shift 2
  for package; do touch "$out/${package##*/}"; done
  cp "$SELF" "$out/mailproof" && chmod +x "$out"/*
  ;;
esac
