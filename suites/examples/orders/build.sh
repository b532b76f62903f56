#!/bin/sh
# Builds the image orders:test without a base image, and prints its ID.
set -eu
dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
CGO_ENABLED=0 GOOS=linux go build -ldflags='-s -w' -o "$dir/orders" .
chmod 755 "$dir/orders"
tar -C "$dir" -c orders | docker import --change 'ENTRYPOINT ["/orders"]' - orders:test
