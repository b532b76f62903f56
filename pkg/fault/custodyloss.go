package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// kindSecretVersion is the journal kind of a secret version that was disabled and must be enabled again.
// The namespace in its Ref is the secret's ID, and the detail is the etag of the disabled version, if it is known.
const kindSecretVersion = "SecretVersion"

var _ = registerUndo(kindSecretVersion, func(ctx context.Context, r *recovery, ref Ref) (bool, error) {
	if r.means.Versions == nil {
		return false, fmt.Errorf("%s was disabled in the key store, which is unreachable from here: enable version %s of secret %s",
			ref, ref.Name, ref.Namespace)
	}
	return enableVersion(ctx, r.means.Versions, ref)
})

// Versions is the part of the key store API that CustodyLoss uses. custody.Client implements it.
type Versions interface {
	Versions(ctx context.Context, id string) ([]custody.Version, error)
	Disable(ctx context.Context, id, version string) error
	Enable(ctx context.Context, id, version string) error
}

// CustodyLoss makes secrets unreadable by disabling their versions. Nothing is
// destroyed.
type CustodyLoss struct {
	Custody Versions
	Journal *Journal
	// Secrets lists the IDs of the secrets to disable.
	Secrets []string
}

// Kind returns "custody-loss".
func (f *CustodyLoss) Kind() string { return "custody-loss" }

// Target returns the secret IDs.
func (f *CustodyLoss) Target() string { return strings.Join(f.Secrets, ", ") }

func (*CustodyLoss) Terminates(corev1.Pod) bool { return false }
func (*CustodyLoss) Obstacles() Obstacle        { return NoUnseal }

// Inject disables every enabled version of the secrets. On failure, it undoes its changes.
func (f *CustodyLoss) Inject(ctx context.Context) (Injected, error) {
	l := &versionsDisabled{fault: f}
	if err := l.disable(ctx); err != nil {
		if errors.Is(err, custody.ErrDenied) {
			err = fmt.Errorf("%w: this run may not disable secret versions in the key store; its account needs the "+
				"permissions versions.disable and versions.enable (role secretVersionManager): %w", ErrUnavailable, err)
		}
		return nil, errors.Join(err, l.Recover(context.WithoutCancel(ctx)))
	}
	return l, nil
}

type versionsDisabled struct {
	fault    *CustodyLoss
	disabled []Ref
}

func (l *versionsDisabled) disable(ctx context.Context) error {
	for _, id := range l.fault.Secrets {
		versions, err := l.fault.Custody.Versions(ctx, id)
		if err != nil {
			return fmt.Errorf("listing the versions of %s before disabling them: %w", id, err)
		}
		for _, v := range versions {
			if v.State != custody.Enabled {
				continue
			}
			ref := Ref{Kind: kindSecretVersion, Namespace: id, Name: v.Name}
			if err := l.fault.Journal.Begin(ref); err != nil {
				return err
			}
			l.disabled = append(l.disabled, ref)
			//lint:ignore ownership the user agreed to this fault, whose undo enables the version again
			if err := l.fault.Custody.Disable(ctx, id, v.Name); err != nil {
				return fmt.Errorf("disabling version %s of %s: %w", v.Name, id, err)
			}
		}
		if err := l.recordEtags(ctx, id); err != nil {
			return err
		}
	}
	if len(l.disabled) == 0 {
		return fmt.Errorf("%w: none of %s has an enabled version to disable", ErrUnavailable, l.fault.Target())
	}
	return nil
}

// recordEtags adds the etags of a secret's disabled versions to the journal.
func (l *versionsDisabled) recordEtags(ctx context.Context, id string) error {
	versions, err := l.fault.Custody.Versions(ctx, id)
	if err != nil {
		return fmt.Errorf("listing the versions of %s after disabling them: %w", id, err)
	}
	for _, v := range versions {
		i := slices.IndexFunc(l.disabled, func(ref Ref) bool { return ref.Namespace == id && ref.Name == v.Name })
		if i >= 0 && v.State == custody.Disabled { // the list can lag behind
			err = errors.Join(err, l.fault.Journal.amend(&l.disabled[i], v.Etag))
		}
	}
	return err
}

// Witness lists the versions again and checks that none is enabled.
func (l *versionsDisabled) Witness(ctx context.Context) (Witness, error) {
	for _, id := range l.fault.Secrets {
		versions, err := l.fault.Custody.Versions(ctx, id)
		if err != nil {
			return Witness{}, fmt.Errorf("%w: the versions of %s cannot be listed: %w", ErrNoWitness, id, err)
		}
		for _, v := range versions {
			if v.State == custody.Enabled {
				return Witness{}, fmt.Errorf("%w: version %s of %s is still enabled", ErrNoWitness, v.Name, id)
			}
		}
	}
	return Witness{Evidence: "the key store lists no enabled version of " + l.fault.Target(), At: time.Now()}, nil
}

// Recover enables the versions again and is idempotent. A version that cannot be enabled stays in the journal.
func (l *versionsDisabled) Recover(ctx context.Context) error {
	var errs []error
	for _, ref := range l.disabled {
		_, err := enableVersion(ctx, l.fault.Custody, ref)
		errs = append(errs, l.fault.Journal.finish(ref, err))
	}
	return errors.Join(errs...)
}

// enableVersion undoes a journal entry of kindSecretVersion and reports whether it changed anything. A
// version that is already enabled or no longer exists is left unchanged. So is one that an operator has disabled again,
// with an error.
func enableVersion(ctx context.Context, store Versions, ref Ref) (enabled bool, err error) {
	versions, err := store.Versions(ctx, ref.Namespace)
	if errors.Is(err, custody.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("reading the state of %s: %w", ref, err)
	}
	for _, v := range versions {
		if v.Name != ref.Name || v.State != custody.Disabled {
			continue
		}
		if ref.Detail != "" && v.Etag != "" && v.Etag != ref.Detail {
			return false, &owned.Kept{
				Object: ref.String(), Reason: "it was enabled and disabled again after the run disabled it",
				Command: manualCommand("gcloud", "secrets", "versions", "enable", ref.Name, "--secret", ref.Namespace),
			}
		}
		if err := store.Enable(ctx, ref.Namespace, ref.Name); err != nil {
			return enabled, fmt.Errorf("re-enabling version %s of secret %s, which Vault may need to unseal: %w",
				ref.Name, ref.Namespace, err)
		}
		enabled = true
	}
	return enabled, nil
}
