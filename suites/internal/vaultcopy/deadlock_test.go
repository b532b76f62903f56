package vaultcopy

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
)

func TestADeadlockOfAutopilotIsNotAFinding(t *testing.T) {
	const (
		stopping = "[INFO]  core: pre-seal teardown starting\n[INFO]  core: stopping raft active node\n"
		next     = "[INFO]  rollback: stopping rollback manager\n"
		complete = "[INFO]  core: pre-seal teardown complete\n"
		json     = `{"@level":"info","@message":"stopping raft active node"}`
		other    = "[WARN]  core.cluster-listener: no TLS config found for ALPN\n"
	)
	for name, c := range map[string]struct {
		logs       map[string]string
		deadlocked bool
	}{
		"the first pod":             {map[string]string{"a": stopping + next + complete + stopping + other}, true},
		"another pod":               {map[string]string{"b": stopping}, true},
		"a log in JSON":             {map[string]string{"a": json}, true},
		"a complete teardown":       {map[string]string{"a": stopping + complete}, false},
		"a later step of it hangs":  {map[string]string{"a": stopping + next}, false},
		"a log that cannot be read": {nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			copied := &raftCopy{servers: &scriptedCluster{logs: c.logs}, names: []string{"a", "b"}}
			never := func(context.Context, *api.Client) error { return errors.New("no response") }
			err := copied.until(t.Context(), time.Millisecond, "a", "", "Vault responds", never)
			if got := errors.Is(err, errDeadlock); got != c.deadlocked {
				t.Errorf("got %v, want deadlocked=%t", err, c.deadlocked)
			}
			var refused *refusal
			if got := errors.As(err, &refused); got == c.deadlocked {
				t.Errorf("got %v, want refused=%t", err, !c.deadlocked)
			}
		})
	}
}
