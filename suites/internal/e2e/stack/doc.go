// Package e2e tests the stack and the fixtures on a running cluster.
//
// Its tests carry the build tag e2e and take -kubeconfig:
//
//	go test -tags e2e ./suites/internal/e2e/stack -args -kubeconfig FILE -cluster NAME
package e2e
