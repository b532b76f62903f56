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
	SetEnabled(ctx context.Context, id string, v custody.Version, enabled bool) (etag string, err error)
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
			err := l.disableVersion(ctx, id, v)
			if err != nil {
				return fmt.Errorf("disabling version %s of %s: %w", v.Name, id, err)
			}
		}
	}
	if len(l.disabled) == 0 {
		return fmt.Errorf("%w: none of %s has an enabled version to disable", ErrUnavailable, l.fault.Target())
	}
	return nil
}

// disableVersion passes the listed etag, so that an outdated list cannot make the undo enable a version that an
// operator has just disabled.
func (l *versionsDisabled) disableVersion(ctx context.Context, id string, v custody.Version) error {
	journal, ref := l.fault.Journal, Ref{Kind: kindSecretVersion, Namespace: id, Name: v.Name}
	err := journal.Begin(ref)
	if err != nil {
		return err
	}
	etag, err := l.fault.Custody.SetEnabled(ctx, id, v, false)
	if errors.Is(err, custody.ErrDenied) || errors.Is(err, custody.ErrState) { // any other error may follow the change
		return errors.Join(err, journal.Done(ref))
	}
	if err == nil {
		err = journal.amend(&ref, etag)
	}
	l.disabled = append(l.disabled, ref)
	return err
}

// Witness waits until no version is listed as enabled.
func (l *versionsDisabled) Witness(ctx context.Context) (Witness, error) {
	return l.fault.awaitListed(ctx, false)
}

// AwaitEnabled waits until the undo is visible. Until then, a pod may be unable to read the keys.
func (f *CustodyLoss) AwaitEnabled(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	_, err := f.awaitListed(ctx, true)
	return err
}

// awaitListed polls until each secret has an enabled version, or none has. Secret Manager's lists lag behind a change.
func (f *CustodyLoss) awaitListed(ctx context.Context, enabled bool) (Witness, error) {
	lists := map[bool]string{true: "lists an enabled version of ", false: "lists no enabled version of "}
	// A project may send only 600 list requests per minute.
	poll := witnessPoll{where: "the key store ", unseen: "did not respond in time", every: 2 * time.Second}
	return poll.await(ctx, func(ctx context.Context) (string, bool, error) {
		for _, id := range f.Secrets {
			versions, err := f.Custody.Versions(ctx, id)
			if err != nil {
				return "", false, fmt.Errorf("cannot list the versions of %s: %w", id, err)
			}
			found := slices.ContainsFunc(versions, func(v custody.Version) bool { return v.State == custody.Enabled })
			if found != enabled {
				return "still " + lists[found] + id, false, nil
			}
		}
		return lists[enabled] + f.Target(), true, nil
	})
}

// Recover enables the versions again and is idempotent. A version that cannot be enabled stays in the journal.
func (l *versionsDisabled) Recover(ctx context.Context) error {
	var errs []error
	l.disabled = slices.DeleteFunc(l.disabled, func(ref Ref) bool {
		_, err := enableVersion(ctx, l.fault.Custody, ref)
		err = l.fault.Journal.finish(ref, err)
		errs = append(errs, err)
		return err == nil
	})
	return errors.Join(errs...)
}

// enableVersion undoes a journal entry of kindSecretVersion and reports whether it enabled the version. It does not ask
// for the state first, because a list can still show the version as enabled.
func enableVersion(ctx context.Context, store Versions, ref Ref) (enabled bool, err error) {
	_, err = store.SetEnabled(ctx, ref.Namespace, custody.Version{Name: ref.Name, Etag: ref.Detail}, true)
	switch {
	case errors.Is(err, custody.ErrNotFound):
		return false, nil
	case errors.Is(err, custody.ErrState):
		return false, checkChangedVersion(ctx, store, ref)
	case err != nil:
		return false, fmt.Errorf("re-enabling version %s of secret %s, which Vault may need to unseal: %w",
			ref.Name, ref.Namespace, err)
	}
	return true, nil
}

// checkChangedVersion is for a version that has changed since the run disabled it. It returns nil if the version is
// enabled or destroyed, and an [owned.Kept] if an operator has disabled it again.
func checkChangedVersion(ctx context.Context, store Versions, ref Ref) error {
	versions, err := store.Versions(ctx, ref.Namespace)
	if err != nil {
		return fmt.Errorf("reading the state of %s: %w", ref, err)
	}
	var listed custody.Version
	for _, v := range versions {
		if v.Name == ref.Name {
			listed = v
		}
	}
	enable := manualCommand("gcloud", "secrets", "versions", "enable", ref.Name, "--secret", ref.Namespace)
	switch {
	case listed.State == custody.Destroyed:
		return nil
	case listed.Etag == "" || listed.Etag == ref.Detail: // the list is outdated
	case listed.State == custody.Disabled:
		return &owned.Kept{
			Object: ref.String(), Reason: "it was enabled and disabled again after the run disabled it", Command: enable,
		}
	default: // this succeeds only if the list is current
		_, err = store.SetEnabled(ctx, ref.Namespace, listed, true)
		if !errors.Is(err, custody.ErrState) {
			return err
		}
	}
	return fmt.Errorf("%s was changed after the run disabled it, and the key store does not list its new state yet: "+
		"run `vaultproof recover` in a few minutes, or `%s`", ref, enable)
}
