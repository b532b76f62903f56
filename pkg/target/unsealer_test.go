package target

import (
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"
)

func TestKnownUnsealers(t *testing.T) {
	set := &appsv1.StatefulSet{Namespace: "vault", Name: "vault"}
	set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "vault"}, {Name: "bank-vaults"}}
	for want, target := range map[string]Target{
		"bootstrap":   {SidecarContainer: "bootstrap"},
		"a CronJob":   {unsealer: "a CronJob"},
		"bank-vaults": {},
	} {
		target.Client, target.Namespace, target.StatefulSet = fake.NewClientset(set), "vault", "vault"
		if got, err := target.Unsealer(t.Context()); got != want || err != nil {
			t.Errorf("%q unseals (%v), want %s", got, err, want)
		}
	}
}

func TestAutoUnsealer(t *testing.T) {
	if who, err := autoUnsealer(&api.SealStatusResponse{Type: "gcpckms", RecoverySeal: true}, nil); who != "seal gcpckms" || err != nil {
		t.Errorf("%q (%v)", who, err)
	}
	if _, err := autoUnsealer(&api.SealStatusResponse{Type: "shamir"}, []string{"exporter", "init"}); !errors.Is(err, ErrNoUnsealer) || !strings.Contains(err.Error(), "shamir") || !strings.Contains(err.Error(), "there are exporter, init") {
		t.Errorf("with a Shamir seal: %v", err)
	}
}

func TestUnsealerInTheTargetFile(t *testing.T) {
	const manual, placeholder, declared = "manual", "placeholder", "declared"
	for want, values := range map[string][]string{
		manual: {
			"none", "none yet", "manual (on-call)", "Manual - see the runbook", "manually by SREs", "on-call", "the on-call engineer",
			"by hand.", "n/a", "not yet", "no unsealer", "the SRE team", "three key holders", "nobody (TODO: a CronJob)",
		},
		placeholder: {"", "TODO", "todo: add a CronJob", "TBD", "FIXME", "<change me>", "CronJob (planned)", "unknown"},
		declared: {
			"our CronJob", "our operator", "Ansible on the bastion", "CronJob ops/manual-unseal", "no-touch-unsealer",
			"a sidecar, with manual fallback", "the platform team's Ansible", "tools/opener", "notary",
		},
	} {
		for _, value := range values {
			f, got := File{Unsealer: value}, placeholder
			if f.manualUnseal() {
				got = manual
			} else if f.unsealer() != "" {
				got = declared
			}
			if got != want {
				t.Errorf("%q is %s, want %s", value, got, want)
			}
		}
	}
}
