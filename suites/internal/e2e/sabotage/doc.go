// Package e2e sabotages the suites on a cluster. After a run is killed, the next command must restore every object
// within 60 s. A run without Chaos Mesh, or with pods that start 40 s late, must not be certified.
//
// The mutants are Vaults that violate routing, re-unseal, custody or writes, most only during a fault. Each runs the
// checks of the profile failover that expose its defect, or all of them with --entire-profile.
//
//	make e2e NAME=sabotage ARGS="-test.run=TestNothingIsLeft --moments 28" # kills a run during every kind of fault
//	make e2e NAME=mutants ARGS="-test.run=TestMutants/older --entire-profile" # about 8 min for each with three pods
package e2e
