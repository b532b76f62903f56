//go:build !linux

package vaultdb

const noAccessTime = 0
