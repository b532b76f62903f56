package nextstart

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// AbsentError is [ErrNotInManifests] with its object.
type AbsentError struct{ Object podspec.Object }

func (AbsentError) Error() string { return podspec.ErrNotInManifests.Error() }
func (AbsentError) Unwrap() error { return podspec.ErrNotInManifests }

// ReadManifests is like [Read] for a target that was found in manifests. An absent object counts as unreadable instead
// of missing, because cert-manager, External Secrets or an operator may create it.
func ReadManifests(ctx context.Context, t *target.Target) (*Start, error) {
	if known, ok := ctx.Value(manifestsKey{t}).(*Start); ok {
		own := *known
		own.Spec, own.Contents = *known.Spec.DeepCopy(), maps.Clone(known.Contents)
		return &own, nil
	}
	s, err := Read(ctx, t)
	if err != nil {
		return nil, err
	}
	for o, content := range s.Contents {
		if o.Kind == podspec.ConfigMap && content.Err == nil && !s.UsedByVault()[o] { // it may have a sidecar's script
			content = podspec.Get(ctx, t.Client, o)
		}
		if t.LiveTemplate() == nil {
			content = orAbsent(ctx, t, o, content)
		}
		s.Contents[o] = content
	}
	return s, nil
}

type manifestsKey struct{ target *target.Target }

// WithManifests returns a context in which [ReadManifests] returns copies of its earlier result for a target. Manifests
// do not change, and most checks read them.
func WithManifests(ctx context.Context, t *target.Target, s *Start) context.Context {
	return context.WithValue(ctx, manifestsKey{t}, s)
}

func orAbsent(ctx context.Context, t *target.Target, o podspec.Object, content podspec.Content) podspec.Content {
	if content.Missing() && o.Kind == podspec.Secret && o.Namespace == t.Namespace {
		content.Keys = futureKeys(ctx, t.Client, o)
	}
	if content.Missing() {
		content.Err = AbsentError{o}
	}
	return content
}

// NotRunning returns the state of a Vault whose pods are not queried, or exist only in manifests.
func NotRunning(traits target.Traits) *Running {
	return &Running{traits: target.Traits{Storage: traits.Storage, Mesh: traits.Mesh}}
}

// Absent returns the required objects that the manifests do not contain.
func (s *Start) Absent() []podspec.Object {
	return slices.DeleteFunc(Required(s.Spec, s.Namespace), func(o podspec.Object) bool { return !errors.Is(s.Contents[o].Err, podspec.ErrNotInManifests) })
}

// DevServer is the cause of every finding that follows from [Start.DevMode].
var DevServer = conformance.Cause{
	ID: "dev-mode", Legacy: true, Risk: conformance.RiskData,
	Problem: "Vault runs in dev mode, and loses its data at every restart", Fix: "Remove -dev from the command, and configure a storage and a TLS listener.",
}

var devServer = regexp.MustCompile(`\sserver\s((.|\\\n)*\s)?--?dev(-tls|=true)?([\s;&]|$)`)

// DevMode reports whether Vault starts in dev mode, in which it unseals itself and keeps its data in memory.
func (s *Start) DevMode() bool { return devServer.MatchString(" " + s.Script(s.Vault())) }

// Declared returns what Vault would report after this start, as far as the configuration shows it.
func (s *Start) Declared(port int) target.Declared {
	var d target.Declared
	all := s.stanzas()
	if storage := all.EffectiveStorage(); len(storage) > 0 && podspec.Literal(storage[0].Type) {
		d.Storage = storage[len(storage)-1].Type
	} else if s.DevMode() {
		d.Storage = "inmem"
	}
	d.Standalone = s.standalone(all) || d.Storage == "inmem" && !s.Configures("ha_storage")
	if listener := s.APIListener(port); listener.Attributes != nil && podspec.Literal(listener.Attributes["tls_disable"]) {
		d.Plaintext = new(listener.Plaintext)
	} else if s.DevMode() {
		d.Plaintext = new(!strings.Contains(s.Script(s.Vault()), "-dev-tls"))
	}
	d.Seal, _ = s.DeclaredSeal()
	return d
}

// DeclaredSeal returns the type of the seal, or the reason why it is unknown.
func (s *Start) DeclaredSeal() (string, error) {
	all, override := s.stanzas(), s.Variable("VAULT_SEAL_TYPE", "BAO_SEAL_TYPE")
	kind := override.Value
	if len(all.Seals) > 0 {
		kind = cmp.Or(kind, all.Seals[0].Type)
	}
	switch {
	case !podspec.Literal(kind), kind == "" && s.ScriptsStorageOrSeal(s.Vault()):
		return "", errors.New("the seal is configured at startup")
	case kind != "":
		return kind, nil
	case override.Err != nil:
		return "", override.Err
	case all.incomplete != nil && !s.DevMode():
		return "", all.incomplete
	}
	return shamir, nil
}

// APIListener returns the listener on the API port; it has no settings if the configuration has none. A listener that
// other pods can reach takes precedence over one on loopback.
func (s *Start) APIListener(port int) vaulthcl.Listener {
	l, _ := ListenerOn(vaulthcl.TCPListeners(s.stanzas().Listeners), port, false)
	return l
}

// Configures reports whether the configuration has a top-level stanza with this name.
func (s *Start) Configures(name string) bool {
	config := s.Config()
	return slices.ContainsFunc(slices.Concat(config.Files, config.Scripted), func(f podspec.File) bool { return vaulthcl.Declares(string(f.Data), name) })
}

// filledAtStartup matches a line of a template whose value is not known yet.
var filledAtStartup = regexp.MustCompile(`(?m)^[ \t]*\w+[ \t]*=.*(\$|\{\{|%\w|__\w).*$`)

// ConfigTexts returns the files that Vault loads, or their templates, named as by [target.Target.ConfigFiles]. Settings
// that are filled in at startup are left out of templates.
func (s *Start) ConfigTexts() map[string]string {
	config, texts := s.Config(), map[string]string{}
	for _, f := range slices.Concat(config.Files, config.Scripted) {
		name := f.ID()
		texts[name] = string(f.Data)
		if config.Generated {
			texts[name] = filledAtStartup.ReplaceAllString(texts[name], "")
		}
	}
	return texts
}

// OfConfig returns a body that evaluates Vault's configuration. If it finds nothing and a part of the configuration is
// not in the manifests, the check is skipped, because the defect may be in that part.
func OfConfig(evaluate func(*conformance.Case, *Start) error) func(context.Context, *conformance.Case) error {
	return UnlessHidden(func(ctx context.Context, r *conformance.Case) (failure, hidden error) {
		start := conformance.Observe(ReadManifests(ctx, r.Target))
		if !start.DevMode() {
			hidden = start.Config().Incomplete
		}
		return evaluate(r, start), hidden
	})
}

// UnlessHidden returns a body that is skipped if it finds nothing, and hidden explains what it could not evaluate.
func UnlessHidden(evaluate func(context.Context, *conformance.Case) (failure, hidden error)) func(context.Context, *conformance.Case) error {
	return func(ctx context.Context, r *conformance.Case) error {
		failure, hidden := evaluate(ctx, r)
		if failure == nil && hidden != nil {
			return r.Skip("%v", hidden)
		}
		return failure
	}
}

// FirstPod returns the name of a pod for messages that need one.
func FirstPod(t *target.Target) string { return t.StatefulSet + t.Deployment + "-0" }

// MayBeShared reports whether a role that the manifests lack may be defined elsewhere, with access to pods.
func MayBeShared(role rbacv1.RoleRef) bool {
	return role.Kind == "ClusterRole" && role.Name != "system:auth-delegator"
}
