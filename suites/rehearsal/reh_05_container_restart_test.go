package rehearsal

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

func TestAVaultThatStaysSealedInItsPod(t *testing.T) {
	left := fmt.Errorf("standby vault-2 has not recovered after 2m0s: %w", standby.ErrLeft)
	for want, replaced := range map[string]error{
		"vault-2 has not recovered after 2m0s: Vault was not unsealed; bank-vaults must poll Vault's seal status": nil,
		"(a replacement pod was unsealed)":                     nil,
		"a replacement pod did not recover either: it is gone": errors.New("it is gone"),
	} {
		if err := leftSealed(left, "bank-vaults", false, replaced); !conformance.IsFailure(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestUnsealerIsNotBlamedAfterARestartByAProbe(t *testing.T) {
	got := leftSealed(standby.ErrLeft, "bank-vaults", true, nil).Error()
	if want := "Vault was not unsealed; a replacement pod was unsealed"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLeastRestartedStandbyIsChosen(t *testing.T) {
	states := vault(3)
	for i, restarts := range []int32{0, 1, 5} {
		states[i].Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "other", RestartCount: 9 - restarts}, {Name: "vault", RestartCount: restarts}}
	}
	if got := leastRestarted(standbysOf(states), "vault").Name; got != "vault-1" {
		t.Errorf("%s is ended, want the standby with the fewest restarts", got)
	}
}
