//go:build e2e

package bystander

import "testing"

// scenario uses vaultproof on the site. It asserts that vaultproof did its work or refused for the right reason, and
// reverts the changes that it made as the operator.
type scenario struct {
	name string
	run  func(*site, *testing.T)
	permitted
	// short includes the scenario in a run with -test.short.
	short bool
}

var scenarios = []scenario{
	{name: "read-only commands", run: (*site).readOnlyCommands},
	{name: "smoke", run: (*site).smoke, permitted: restart},
	{name: "audit device failure", run: (*site).auditDeviceFailure, short: true},
	{name: "mount with the name of the load", run: (*site).foreignLoadMount},
	{name: "library tenant with the name of a real one", run: (*site).tenantWithTakenName, short: true},
	{name: "library tenant with the name of a policy", run: (*site).tenantWithTakenPolicy},
	{name: "library prompt declined", run: (*site).declinedPrompt},
	{name: "library tenant next to a real one", run: (*site).tenantWithFreeName},
	{name: "stop after an eviction", run: (*site).evictionDuringPartition, permitted: restart},
	{name: "stop after a network failure", run: (*site).networkFailureDuringPartition},
	{name: "stop after a node failure", run: (*site).nodeFailureDuringPartition},
	{name: "stop after a halt", run: (*site).haltDuringPartition},
	{name: "stop of a library test", run: (*site).haltDuringLibraryTest},
	{name: "stop after a rescue", run: (*site).rescueByOperator, permitted: restart},
	{name: "rollback of another cluster", run: (*site).rollbackOfAnotherCluster},
	{name: "deploy on full nodes", run: (*site).deployOnFullNodes},
	{name: "remove next to foreign keys", run: (*site).removeNextToForeignKeys},
	{name: "killed drain", run: (*site).killedDrain, permitted: restart | leaveLoad},
	{name: "killed drain then cordon", run: (*site).killedDrainThenCordon, permitted: restart | leaveLoad},
	{name: "killed restart then seal", run: (*site).killedRestartThenSeal, permitted: restart | leaveLoad, short: true},
	{name: "killed Role restriction", run: (*site).killedRoleRestriction, permitted: leaveLoad},
	{name: "killed Role restriction then edit", run: (*site).killedRoleRestrictionThenEdit, permitted: leaveLoad},
	{name: "cordoned node", run: (*site).cordonedNode, permitted: leaveLoad},
	{name: "expired cordon", run: (*site).expiredCordon, permitted: restart | leaveLoad},
	{name: "expired Role restriction", run: (*site).expiredRoleRestriction, permitted: leaveLoad},
	{name: "expired hold", run: (*site).expiredHold},
	// This one follows the killed runs, whose load it must remove.
	{name: "failover", run: (*site).failover, permitted: restart},
	// This one is last, because a failure upgrades Vault.
	{name: "pending image change", run: (*site).pendingImageChange, permitted: editTemplate, short: true},
}

func TestBystander(t *testing.T) {
	if *libraryCall != "" {
		callLibrary(t)
		return
	}
	s := setUp(t)
	for _, c := range scenarios {
		if testing.Short() && !c.short {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			s.begin(t)
			before := s.mustRecord(t)
			// As the first cleanup, it runs after those of the scenario, and also if the scenario has failed.
			t.Cleanup(func() { s.requireUnchanged(t, before, c.permitted) })
			c.run(s, t)
		})
	}
}
