package clients

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// The clock of synctest starts at this time.
const (
	ready    = `conditions: [{type: Ready, status: "True", lastTransitionTime: "2000-01-01T00:00:00Z"}]`
	notReady = `conditions: [{type: Ready, status: "False", reason: Error, message: denied}]`
	synced   = ready + `, refreshTime: "2000-01-01T00:00:00Z"`
)

func eso(kind, namespace, name, spec, status string) string {
	return fmt.Sprintf(`{apiVersion: %s, kind: %s, metadata: {namespace: %q, name: %s}, spec: {%s}, status: {%s}}`, esoVersion, kind, namespace, name, spec, status)
}

func vso(kind, namespace, name, spec, status string) string {
	return strings.Replace(eso(kind, namespace, name, spec, status), esoVersion.String(), vsoVersion.String(), 1)
}

// watchOf returns a watch that has recorded the state before a disruption.
func watchOf(t *testing.T, v *Vault, faults *fault.Env) *Watch {
	t.Helper()
	w, failed := v.newWatch(t.Context(), faults, nil, nil, nil)
	must(t, errors.Join(failed...))
	w.reach = func(context.Context) error { return nil }
	w.serving = w.reach
	w.Before(t.Context())
	return w
}

func TestConsumers(t *testing.T) {
	v := vaultWith(t,
		eso("ClusterSecretStore", "", "vault", `provider: {vault: {server: "http://vault.vault:8200"}}`, ready),
		eso("SecretStore", "shop", "vault", `provider: {vault: {server: "http://vault.staging.svc:8200"}}`, notReady),
		eso("SecretStore", "shop", "aws", `provider: {aws: {}}`, notReady),
		eso("ExternalSecret", "shop", "db", `refreshInterval: 1h, secretStoreRef: {kind: ClusterSecretStore, name: vault}`, synced),
		eso("ExternalSecret", "shop", "staging", `secretStoreRef: {name: vault}`, notReady),
		eso("ExternalSecret", "shop", "generated", `secretStoreRef: {kind: ClusterSecretStore, name: vault}, dataFrom: [{sourceRef: {generatorRef: {}}}]`, notReady),
		vso("VaultConnection", "vso", "default", `address: "https://vault.example.org"`, `valid: true`),
		vso("VaultAuth", "vso", "default", ``, `valid: false, error: no role`),
		vso("VaultAuth", "shop", "web", `vaultConnectionRef: vso/default`, ready),
		vso("VaultStaticSecret", "shop", "api", `vaultAuthRef: web, hmacSecretData: true`, notReady+`, secretMAC: abc`),
		vso("VaultDynamicSecret", "shop", "old", ``, `lastRenewalTime: 1`),
	)
	consumers, err := v.Consumers(t.Context())
	must(t, err)
	var got []string
	for _, store := range consumers.Stores {
		got = append(got, fmt.Sprint(store.Client, " ", store.State, " ", store.Ownership == Ours))
		for _, s := range store.Secrets {
			got = append(got, fmt.Sprint(store.Client, " > ", s.Client, " ", s.State, " ", s.Synced, " ", s.Interval))
		}
	}
	slices.Sort(got)
	if want := []string{
		"ClusterSecretStore vault 3 true", "ClusterSecretStore vault > ExternalSecret shop/db 3 true 1h0m0s",
		"VaultAuth shop/web 3 true", "VaultAuth shop/web > VaultStaticSecret shop/api 2 true 1m0s",
		"VaultAuth vso/default 2 true", "VaultAuth vso/default > VaultDynamicSecret shop/old 0 true 0s",
	}; !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	db := consumers.Stores[0].Secrets[0]
	if db.Overdue(db.Refreshed.Add(90*time.Minute)) || !db.Overdue(db.Refreshed.Add(3*time.Hour)) {
		t.Error("a secret with an interval of one hour must be overdue after three hours, and not after 90 minutes")
	}
}

func TestOnlyAPeriodicSecretCanBeOverdue(t *testing.T) {
	for spec, want := range map[string]bool{
		`refreshInterval: 1h`: true,
		`refreshInterval: 1h, refreshPolicy: Periodic, target: {immutable: false}`: true,
		`refreshInterval: 1h, target: {immutable: true}`:                           false,
		`refreshInterval: 1h, refreshPolicy: CreatedOnce`:                          false,
		`refreshInterval: 1h, refreshPolicy: OnChange`:                             false,
		`refreshInterval: 1h, syncWindows: {kind: deny}`:                           false,
		`refreshInterval: 0s`:                                                      false,
		`refreshInterval: "0"`:                                                     false,
	} {
		consumers, err := vaultWith(t,
			eso("SecretStore", "shop", "vault", `provider: {vault: {server: "http://vault.vault:8200"}}`, ready),
			eso("ExternalSecret", "shop", "db", spec+`, secretStoreRef: {name: vault}`, synced)).Consumers(t.Context())
		must(t, err)
		if db := consumers.Stores[0].Secrets[0]; db.Overdue(db.Refreshed.Add(3*time.Hour)) != want {
			t.Errorf("%s: got overdue = %t after three hours", spec, !want)
		}
	}
}

// The user's ExternalSecret stays Ready in all cases: only a new sync shows the difference.
func TestStaleReadyConditionIsNotEvidence(t *testing.T) {
	const syncs, fails, stopped, forbidden = "True", "False", "", "forbidden"
	for name, c := range map[string]struct{ interval, before, after, failure, warning string }{
		"operator works":        {"1h", syncs, syncs, "", ""},
		"role was removed":      {"1h", syncs, fails, "SecretStore shop/vault: a new sync of ExternalSecret shop/db fails", ""},
		"operator stopped":      {"1h", syncs, stopped, "does not sync a copy of ExternalSecret shop/db", ""},
		"was broken before":     {"1h", fails, fails, "", "could not be shown to work before"},
		"no copy, slow refresh": {"1h", forbidden, forbidden, "", "may predate a disruption"},
		"no copy, no refresh":   {"10s", forbidden, forbidden, "has not been refreshed", "cannot create a temporary ExternalSecret"},
	} {
		synctest.Test(t, func(t *testing.T) {
			v := vaultWith(t,
				eso("SecretStore", "shop", "vault", `provider: {vault: {server: "http://vault.vault:8200"}}`, ready),
				eso("ExternalSecret", "shop", "db", `refreshInterval: `+c.interval+`, secretStoreRef: {name: vault}, target: {name: db}, data: [{secretKey: a, remoteRef: {key: db}}]`, synced))
			operator, objects := c.before, v.objects.(*dynamicfake.FakeDynamicClient)
			objects.PrependReactor("create", "externalsecrets", func(action clienttesting.Action) (bool, runtime.Object, error) {
				object := action.(clienttesting.CreateAction).GetObject().(*unstructured.Unstructured)
				if target, _, _ := unstructured.NestedMap(object.Object, "spec", "target"); len(target) != 1 || target["creationPolicy"] != "None" {
					t.Errorf("%s: the copy has the target %v, and may write a Secret", name, target)
				}
				if operator == forbidden {
					return true, nil, apierrors.NewForbidden(action.GetResource().GroupResource(), "", errors.New("denied"))
				}
				object.Object["status"] = map[string]any{"conditions": []any{map[string]any{"type": "Ready", "status": operator}}}
				return true, object, objects.Tracker().Create(action.GetResource(), object, action.GetNamespace())
			})
			w := watchOf(t, v, &fault.Env{RunID: "r1"})
			operator = c.after
			err := w.After(t.Context(), true)
			testutil.WantError(t, name, err, c.failure)
			if got := strings.Join(w.Warnings(), "\n"); (got == "") != (c.warning == "") || !strings.Contains(got, c.warning) {
				t.Errorf("%s: got the warnings %q, want %q", name, got, c.warning)
			}
			for _, action := range objects.Actions() {
				if deleted, ok := action.(clienttesting.DeleteAction); action.GetVerb() == "update" || action.GetVerb() == "patch" || ok && deleted.GetName() == "db" && action.GetVerb() == "delete" {
					t.Errorf("%s: the watch changed an object: %v", name, action)
				}
			}
		})
	}
}
