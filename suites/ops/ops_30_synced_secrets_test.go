package ops

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
)

func TestEvaluateSync(t *testing.T) {
	type store = clients.Store
	for name, c := range map[string]struct {
		edit             func(*store)
		failure, warning string
	}{
		"in sync":             {func(*store) {}, "", ""},
		"store cannot log in": {func(s *store) { s.State = clients.Broken }, "SecretStore shop/vault", ""},
		"secret stopped":      {func(s *store) { s.Secrets[0].State = clients.Broken }, "ExternalSecret shop/db", ""},
		"never in sync":       {func(s *store) { s.Secrets[0].State, s.Secrets[0].Synced = clients.Broken, false }, "", "never in sync: ExternalSecret shop/db"},
		"unused store":        {func(s *store) { s.State, s.Secrets = clients.Broken, nil }, "", "SecretStore shop/vault"},
		"no status":           {func(s *store) { s.Secrets[0].State = clients.Unknown }, "", "no sync state"},
		"unknown address":     {func(s *store) { s.State, s.Ownership = clients.Broken, clients.Unclear }, "", "SecretStore shop/vault (vault.example.org)"},
	} {
		s := store{
			Client: "SecretStore shop/vault", State: clients.Working, Ownership: clients.Ours, Address: "https://user:password@vault.example.org",
			Secrets: []clients.Secret{{Client: "ExternalSecret shop/db", State: clients.Working, Synced: true}},
		}
		c.edit(&s)
		warnings, err := warningsAndFailure(evaluateSync([]store{s}, time.Now()))
		expectOutcome(t, name, warnings, err, c.failure, c.warning)
	}
}
