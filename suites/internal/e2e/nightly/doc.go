// Package e2e tests the nightly CronJob, its exports and the retrieval of its reports on the kind cluster. Run it with
// `make e2e NAME=nightly`.
package e2e
