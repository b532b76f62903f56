package tls

import (
	"crypto/x509"
	"errors"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func somePod(name, uid string, restarts int32) corev1.Pod {
	return corev1.Pod{Name: name, UID: types.UID(uid), Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "vault", RestartCount: restarts}}}}
}

func TestNotRestarted(t *testing.T) {
	before := []corev1.Pod{somePod("vault-0", "a", 1), somePod("vault-1", "b", 0)}
	for name, c := range map[string]struct {
		after []corev1.Pod
		want  string
	}{
		"as they were":          {before, ""},
		"a container restarted": {[]corev1.Pod{somePod("vault-0", "a", 2), before[1]}, "container vault of pod vault-0 restarted"},
		"a pod was replaced":    {[]corev1.Pod{before[0], somePod("vault-1", "c", 0)}, "pod vault-1 was replaced"},
		"a pod is gone":         {before[:1], "pod vault-1 was replaced"},
	} {
		testutil.WantError(t, name, mismatch(t, c.after, haveNoRestartSince(before)), c.want)
	}
}

func TestServedEverywhere(t *testing.T) {
	leaf := func() *x509.Certificate {
		_, pair := certified(t, time.Hour, "vault")
		cert, err := issuer.Leaf(pair.Cert)
		if err != nil {
			t.Fatal(err)
		}
		return cert
	}
	old, next := leaf(), leaf()
	pods := []corev1.Pod{somePod("vault-0", "a", 0), somePod("vault-1", "b", 0)}
	if mismatch(t, map[string]*x509.Certificate{"vault-0": next, "vault-1": next}, serveEverywhere(time.Now(), next, pods)) != nil {
		t.Error("a certificate that all serve is not served")
	}
	mixed := map[string]*x509.Certificate{"vault-0": next, "vault-1": old}
	if mismatch(t, mixed, serveEverywhere(time.Now(), next, pods)) == nil || mismatch(t, map[string]*x509.Certificate{"vault-0": next}, serveEverywhere(time.Now(), next, pods)) == nil {
		t.Error("a certificate that one pod does not serve is served everywhere")
	}
	testutil.WantError(t, "one serves the old one", mismatch(t, mixed, serveEverywhere(time.Now(), next, pods)), "vault-1 serves serial "+old.SerialNumber.String())
}

func TestWhatCountsAsLoad(t *testing.T) {
	at := time.Now()
	op := func(after time.Duration, outcome history.Outcome) history.Op {
		return history.Op{Kind: history.Write, Call: at.Add(after).UnixNano(), Outcome: outcome, Error: "broken"}
	}
	all := []history.Op{op(-time.Second, history.Fail), op(0, history.OK), op(time.Second, history.OK), op(3*time.Second, history.Fail)}
	if got := during(all, at, at.Add(2*time.Second)); len(got) != 2 {
		t.Errorf("%d operations in between", len(got))
	}
	span := timeline.Span{Fault: at, End: at.Add(10 * time.Second)}
	if err := enough(all, span, 100); !errors.Is(err, timeline.ErrTraffic) {
		t.Errorf("four operations in ten seconds suffice: %v", err)
	}
	testutil.WantError(t, "a rate of none", enough(nil, span, 0), "")
}

// A certificate from the wrong CA fails the handshake, and is not reported as unreachable.
func TestAClientThatVerifiesIsRefused(t *testing.T) {
	vault, _ := fakeVault(t, "vault-active.vault.svc")
	if _, err := handshake(t.Context(), vault, unverified("vault-active.vault.svc"), nil); err != nil {
		t.Fatal(err)
	}
	config := unverified("vault-active.vault.svc")
	config.InsecureSkipVerify, config.RootCAs = false, x509.NewCertPool()
	if _, err := handshake(t.Context(), vault, config, nil); err == nil || isUnreachable(err) {
		t.Errorf("an untrusted certificate: %v", err)
	}
}
