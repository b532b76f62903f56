package nextstart

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/child"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// TestOverridesAgreeWithVault starts a real Vault, which must exit if and only if a flag or a variable is reported.
func TestOverridesAgreeWithVault(t *testing.T) {
	for i, c := range []struct{ variable, flag string }{
		{"VAULT_LOG_LEVEL=verbose", ""},
		{"VAULT_LOG_LEVEL=verbose", "-log-level=Warning"},
		{"VAULT_LOG_FORMAT=text", ""},
		{"VAULT_UI=yes", ""},
		{"VAULT_DISABLE_MLOCK=2", ""},
		{"VAULT_CLUSTER_ADDR=https://${HOSTNAME}.vault-internal:8201", ""},
	} {
		t.Run(strconv.Itoa(i), func(t *testing.T) { // the name is a part of the paths in the command
			server := testvault.NewHost(t).Server("vault")
			server.Configure("")
			cmd := server.Command(c.variable)
			cmd.Args = append(cmd.Args, strings.Fields(c.flag)...)
			must(t, server.Run(cmd))
			testutil.Eventually(t, "Vault starts or exits", func() bool {
				return server.Process().Exited() || strings.Contains(child.Tail(server.Log(), 1<<20), "Vault server started!")
			})

			name, value, _ := strings.Cut(c.variable, "=")
			s := &Start{Container: "vault", Spec: corev1.PodSpec{Containers: []corev1.Container{{
				Name: "vault", Image: "hashicorp/vault:1.21.4", Command: cmd.Args, Env: []corev1.EnvVar{{Name: name, Value: value}},
			}}}}
			var r Report
			s.checkOverrides(&r)
			unexpanded := slices.ContainsFunc(s.Addresses(corev1.Pod{}, false), func(a Address) bool { return a.Unexpanded != "" })
			if reported := len(r.Defects) > 0 || unexpanded; reported != server.Process().Exited() {
				t.Errorf("%v: reported: %t, but Vault exited: %t", c, reported, !reported)
			}
		})
	}
}
