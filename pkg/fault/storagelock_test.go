package fault

import (
	"errors"
	"testing"
	"testing/synctest"
)

func TestVaultWithoutStorageLockStopsBeforeItIsReplaced(t *testing.T) {
	const stopped = "deadline exited delete(0)"
	deletion := func(e *Env) Fault { return &PodDelete{Env: e, Pod: "vault-0"} }
	forced := func(e *Env) Fault { return &PodDelete{Env: e, Pod: "vault-0", Force: true} }
	drain := func(e *Env) Fault { return &NodeDrain{Env: e, Node: "n"} }
	for name, c := range map[string]struct {
		fault           func(*Env) Fault
		owner           string
		grace           int64
		noLock          bool
		steps, evidence string
	}{
		"StatefulSet":            {deletion, "StatefulSet", 30, true, "delete", "was deleted"},
		"no grace period":        {deletion, "StatefulSet", 0, true, stopped, stoppedFirst},
		"Deployment":             {deletion, "ReplicaSet", 30, true, stopped, stoppedFirst},
		"Deployment with a lock": {deletion, "ReplicaSet", 30, false, "delete", "was deleted"},
		"forced":                 {forced, "StatefulSet", 30, true, "freeze delete(1) kill", "SIGKILL"},
		"drain of a Deployment":  {drain, "ReplicaSet", 30, true, stopped, stoppedFirst},
		"drain of a StatefulSet": {drain, "StatefulSet", 30, true, "", "were evicted"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pod := vaultOwnedBy("vault-0", c.owner)
				pod.Spec.TerminationGracePeriodSeconds = &c.grace
				cluster := newReplacingCluster(t, pod)
				cluster.env.NoStorageLock = c.noLock
				cluster.expect(t, c.fault(cluster.env), c.steps, c.evidence)
			})
		})
	}
}

func TestFaultIsRefusedIfVaultCannotBeStoppedFirst(t *testing.T) {
	c := newReplacingCluster(t, vaultOwnedBy("vault-0", "ReplicaSet"))
	c.env.NoStorageLock, c.env.commands = true, execForbidden
	c.forbid("patch")
	for _, f := range []Fault{
		&PodDelete{Env: c.env, Pod: "vault-0"}, &AllPodsDelete{Env: c.env, Pods: []string{"vault-0"}}, &NodeDrain{Env: c.env, Node: "n"},
	} {
		_, err := f.Inject(t.Context())
		if !errors.Is(err, ErrUnavailable) || len(c.recorded()) > 0 || readNode(t, c.client).Spec.Unschedulable {
			t.Errorf("%s: %v after the steps %q, want ErrUnavailable and no change", f.Kind(), err, c.recorded())
		}
	}
}
