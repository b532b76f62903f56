// Package run runs the registered checks against a Vault, and reports the verdict. run.go shows a whole run.
//
// A run consists of parts with one job each, which runner.go constructs:
//
//   - planner selects the checks, and derives their budgets. It contacts no cluster.
//   - inspector finds the Vault under test, the subject, which package experiment locks and releases.
//   - gates decide whether Vault may be restarted.
//   - checker evaluates each check, and monitors watch Vault meanwhile.
//   - load fits the clients' requests to the machine, and shares them between the checks.
//   - changes unseals pods with --unseal, and pauses the tenant cluster.
//   - recorder keeps the timeline, the history and the evidence.
//   - results collects what the checks found, and applies the accepted failures.
//   - reporter builds the report, and archive compares and publishes it.
//
// [Manifests] needs only a checker. [StartObserver], for the library, adds the gates, the monitors and the reporter.
package run
