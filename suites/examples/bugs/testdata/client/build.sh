#!/bin/sh
# Builds the image client:test without a base image, and prints its ID.
set -eu
dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
CGO_ENABLED=0 GOOS=linux go build -ldflags='-s -w' -o "$dir/client" .
chmod 755 "$dir/client"
tar -C "$dir" -c client | docker import --change 'ENTRYPOINT ["/client"]' - client:test
