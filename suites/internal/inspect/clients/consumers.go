package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// Store is an object that connects an operator to Vault: a SecretStore, a ClusterSecretStore or a VaultAuth.
type Store struct {
	Status
	// Address is the Vault address that it uses.
	Address   string
	Ownership Ownership
	Secrets   []Secret
}

// Secret is an object that an operator syncs from Vault, such as an ExternalSecret.
type Secret struct {
	Status
	// Synced is true if it has ever been in sync.
	Synced bool
	// Refreshed is when the operator last confirmed it, and Interval how often it does. Both are zero if unknown.
	Refreshed time.Time
	Interval  time.Duration

	// namespace and destination identify the Kubernetes Secret that it writes.
	namespace, destination string
	// generation changes if a user edits the object.
	generation int64
	// copy is nil unless the object is an ExternalSecret.
	copy *secretCopy
}

// Overdue reports whether an ExternalSecret has missed its refresh by so much that the operator cannot be running. It
// is false for the Vault Secrets Operator, which does not promise to record its reads.
func (s Secret) Overdue(now time.Time) bool {
	const slack = 2 * time.Minute
	return s.copy != nil && s.State == Working && s.Synced && s.Interval > 0 && now.Sub(s.Refreshed) > s.Interval+max(s.Interval, slack)
}

// Consumers are the stores of the operators that sync secrets from a Vault.
type Consumers struct {
	Stores           []Store
	Coverage         []report.Coverage
	SeveralAudiences bool // a store requests tokens with more than one audience
}

// Consumers reads the objects of External Secrets and the Vault Secrets Operator. It omits those of other Vaults. With
// an error, it returns the objects of the operator that it could read.
func (v *Vault) Consumers(ctx context.Context) (Consumers, error) {
	var found Consumers
	var errs []error
	for _, read := range []func(context.Context, *lister) ([]Store, error){v.externalSecrets, v.secretsOperator} {
		l := &lister{vault: v}
		stores, err := read(ctx, l)
		errs, found.SeveralAudiences = append(errs, err), found.SeveralAudiences || l.severalAudiences
		found.Stores, found.Coverage = append(found.Stores, stores...), append(found.Coverage, l.coverage...)
	}
	found.Stores = slices.DeleteFunc(found.Stores, func(s Store) bool { return s.Ownership == Other })
	return found, errors.Join(errs...)
}

// lister lists the custom resources of one API group.
type lister struct {
	vault            *Vault
	version          schema.GroupVersion
	coverage         []report.Coverage
	severalAudiences bool
}

var audienceList = regexp.MustCompile(`\baudiences:\[[^\]]* `)

// use selects the preferred version of a group, and reports whether the cluster has the group. Discovery needs no
// permission, so a cluster without the operator causes no denied request.
func (l *lister) use(ctx context.Context, group string) (bool, error) {
	groups, err := discovery.ToDiscoveryInterfaceWithContext(l.vault.Client.Discovery()).ServerGroupsWithContext(ctx)
	if err != nil {
		return false, fmt.Errorf("discovering API groups: %w", err)
	}
	i := slices.IndexFunc(groups.Groups, func(g metav1.APIGroup) bool { return g.Name == group })
	if i >= 0 {
		l.version = schema.GroupVersion{Group: group, Version: groups.Groups[i].PreferredVersion.Version}
	}
	return i >= 0, nil
}

// listAs decodes every object of a resource. A resource that is not installed has none.
func listAs[T any](ctx context.Context, l *lister, resource string) ([]T, error) {
	var all []T
	coverage, err := walk.List(ctx, resource, l.vault.objects.Resource(l.version.WithResource(resource)).List, metav1.ListOptions{}, func(u *unstructured.Unstructured) error {
		var object T
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &object); err != nil {
			return fmt.Errorf("decoding %s %s/%s: %w", u.GetKind(), u.GetNamespace(), u.GetName(), err)
		}
		l.severalAudiences = l.severalAudiences || audienceList.MatchString(fmt.Sprint(u.Object["spec"]))
		if u.GetDeletionTimestamp() == nil {
			all = append(all, object)
		}
		return nil
	})
	l.coverage = append(l.coverage, coverage)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return all, err
}

// metadata is the part of an object's metadata that identifies it.
type metadata struct {
	Namespace  string            `json:"namespace"`
	Name       string            `json:"name"`
	Generation int64             `json:"generation"`
	Labels     map[string]string `json:"labels"`
}

func (m metadata) String() string {
	if m.Namespace == "" {
		return m.Name
	}
	return m.Namespace + "/" + m.Name
}

type conditions []metav1.Condition

func (c conditions) find(kind string) metav1.Condition {
	return *cmp.Or(meta.FindStatusCondition(c, kind), &metav1.Condition{})
}

// ready converts the Ready condition.
func (c conditions) ready(client string) Status {
	switch ready := c.find("Ready"); ready.Status {
	case metav1.ConditionTrue:
		return Status{Client: client, State: Working}
	case metav1.ConditionFalse:
		return Status{client, Broken, oneLine(fmt.Sprintf("not Ready (%s: %s)", ready.Reason, ready.Message))}
	}
	return Status{client, Unknown, "it has no Ready condition"}
}
