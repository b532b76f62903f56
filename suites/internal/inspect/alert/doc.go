// Package alert evaluates alert rules against the metrics that a Vault actually exports.
// Not intended for use outside vaultproof.
//
// A Recorder scrapes the sidecars and the active Vault as Prometheus would, and writes the samples that the rules use to a
// file of the run. Replay feeds a recording or synthetic series to Prometheus' own query engine, and reports which alerts
// would have fired, and when.
package alert
