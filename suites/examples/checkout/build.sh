#!/bin/sh
# Builds the image checkout:test without a base image, and prints its ID.
set -eu
dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
CGO_ENABLED=0 GOOS=linux go build -ldflags='-s -w' -o "$dir/checkout" .
chmod 755 "$dir/checkout"
tar -C "$dir" -c checkout | docker import --change 'ENTRYPOINT ["/checkout"]' - checkout:test
