package clients

import (
	"cmp"
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// secretStore is a SecretStore or a ClusterSecretStore.
type secretStore struct {
	Kind     string   `json:"kind"`
	Metadata metadata `json:"metadata"`
	Spec     struct {
		Provider struct {
			Vault   storeServer `json:"vault"`
			OpenBao storeServer `json:"openBao"`
		} `json:"provider"`
	} `json:"spec"`
	Status struct {
		Conditions conditions `json:"conditions"`
	} `json:"status"`
}

type storeServer struct {
	Server string `json:"server"`
}

type externalSecret struct {
	Metadata metadata `json:"metadata"`
	Spec     struct {
		StoreRef struct {
			Kind string `json:"kind"`
			Name string `json:"name"`
		} `json:"secretStoreRef"`
		RefreshInterval string `json:"refreshInterval"`
		RefreshPolicy   string `json:"refreshPolicy"`
		Target          struct {
			Name      string `json:"name"`
			Immutable bool   `json:"immutable"`
		} `json:"target"`
		// The schema of these fields depends on the operator's version. They are only copied or tested for presence.
		SyncWindows any              `json:"syncWindows"`
		Data        []map[string]any `json:"data"`
		DataFrom    []map[string]any `json:"dataFrom"`
	} `json:"spec"`
	Status struct {
		Conditions  conditions  `json:"conditions"`
		RefreshTime metav1.Time `json:"refreshTime"`
	} `json:"status"`
}

// externalSecrets reads the stores of the External Secrets Operator that use a Vault.
func (v *Vault) externalSecrets(ctx context.Context, l *lister) ([]Store, error) {
	if installed, err := l.use(ctx, "external-secrets.io"); !installed {
		return nil, err
	}
	var stores []Store
	index := map[string]int{}
	for _, resource := range []string{"secretstores", "clustersecretstores"} {
		all, err := listAs[secretStore](ctx, l, resource)
		if err != nil {
			return nil, err
		}
		for _, s := range all {
			if address := cmp.Or(s.Spec.Provider.Vault.Server, s.Spec.Provider.OpenBao.Server); address != "" {
				name := s.Kind + " " + s.Metadata.String()
				index[name] = len(stores)
				stores = append(stores, Store{Status: s.Status.Conditions.ready(name), Address: address, Ownership: v.owns(ctx, address, s.Metadata.Namespace)})
			}
		}
	}
	if len(stores) == 0 {
		return nil, nil
	}
	secrets, err := listAs[externalSecret](ctx, l, "externalsecrets")
	if err != nil {
		return nil, err
	}
	for _, s := range secrets {
		if i, found := index[s.store()]; found && !s.hasOtherSources() && s.Metadata.Labels[target.RunLabel] == "" {
			stores[i].Secrets = append(stores[i].Secrets, Secret{
				Status: s.Status.Conditions.ready("ExternalSecret " + s.Metadata.String()),
				Synced: !s.Status.RefreshTime.IsZero(), Refreshed: s.Status.RefreshTime.Time, Interval: s.interval(),
				generation: s.Metadata.Generation, copy: &secretCopy{version: l.version, original: s},
				namespace: s.Metadata.Namespace, destination: cmp.Or(s.Spec.Target.Name, s.Metadata.Name),
			})
		}
	}
	return stores, nil
}

// store returns the name of the store in the form of Status.Client.
func (s externalSecret) store() string {
	if s.Spec.StoreRef.Kind == "ClusterSecretStore" {
		return "ClusterSecretStore " + s.Spec.StoreRef.Name
	}
	return "SecretStore " + s.Metadata.Namespace + "/" + s.Spec.StoreRef.Name
}

// hasOtherSources reports whether the state may depend on another store, or on a generator.
func (s externalSecret) hasOtherSources() bool {
	return slices.ContainsFunc(slices.Concat(s.Spec.Data, s.Spec.DataFrom), func(entry map[string]any) bool { return entry["sourceRef"] != nil })
}

// interval returns 0 unless the operator refreshes the secret periodically. Before v0.11.0, it stops reconciling an
// immutable target after the first sync.
func (s externalSecret) interval() time.Duration {
	if cmp.Or(s.Spec.RefreshPolicy, "Periodic") != "Periodic" || s.Spec.SyncWindows != nil || s.Spec.Target.Immutable {
		return 0
	}
	interval, _ := time.ParseDuration(s.Spec.RefreshInterval)
	return max(interval, 0)
}
