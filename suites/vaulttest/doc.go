// Package vaulttest deploys a hardened Vault for a Go test, certifies it, and tests your application while that Vault
// fails. Run such a test with `go test -v -timeout 30m`.
//
// # Test Vault
//
//	vault := vaulttest.Start(t, vaulttest.Options{})
//	vault.Certify(t, "quick")
//
// [Options] moves the test from a local kind cluster to your own, or to your manifests. [Main] shares one Vault between
// the tests of a package. In Ginkgo, pass GinkgoT() in BeforeSuite. With e2e-framework, use [Setup] and [Finish].
//
// [OptionsFromFlags] lets the command line select the cluster, and [RunSuites] runs the checks there as Ginkgo specs.
//
// # Test an application
//
// [Vault.Tenant] creates a namespace, a role and secrets engines. [Vault.Verify] deploys your application there, takes
// it through seven faults, a rotation of its secret and a cold start, and fails the test for each [Problem]:
//
//	vault.Verify(t, vaulttest.App{
//		Tenant: vault.Tenant(t, "shop"), Manifest: manifest, Pod: "deployment/shop", Port: 8080, Paths: []string{"/pay"},
//	})
//
// # Measure one fault
//
// [Vault.Inject] calls your function throughout a [Fault], and returns a [Result]. [Vault.Run] also sets the duration.
//
//	result := vault.Inject(t, vaulttest.Overlap(vaulttest.KeyStoreOutage, vaulttest.DrainActive), app.ReadSecret)
//	g.Expect(result).To(vaulttest.RecoverWithin(30 * time.Second))
//	g.Expect(result).To(vaulttest.KeepPromises(report.Reunseal, report.Writes))
//
// [Fault] lists all faults and combinators. [RecoverWithin] and [ResumeWithin] evaluate the outage, and [KeepPromises]
// Vault's promises. For one spec per promise, use [KeepPromise] and [ViolatePromise]. Each injection leaves a report
// page in the directory artifacts/tests.
//
// # Cleanup
//
// The cleanup also runs after a failed setup, a panic in the test, Ctrl-C, and one minute before the -timeout of go
// test. After SIGKILL or a panic in another goroutine, the next start undoes the faults and takes over what was left.
//
//   - A tenant or object that another client has recreated or changed is kept, and the message has the command that
//     deletes it. After a kill, that includes what your test added with Helm or kubectl. Changes to a tenant's secrets
//     are not detected.
//   - A panic or t.Fatal in your application, fault or During function undoes the fault. One that blocks fails the
//     test, but the methods of your own fault.Fault must return when their context ends.
//   - A kind cluster that the vaultproof command has created or used since is never deleted or recreated. If it does
//     not work, [Start] fails.
//   - Options.Stack and [Vault.Tenant] refuse a namespace that exists, unless a test of the same user, machine and
//     cache directory created it, and `vaultproof deploy` has not updated it. After a test on another machine was
//     killed, use `vaultproof remove`.
//   - Removing an Options.Stack keeps snapshots, and the keys of an earlier Vault. If Terraform created the secrets for
//     the keys, apply it again before the next test.
package vaulttest
