package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// testPodsPrefix returns the secret name prefix shared by all test pods of a Vault. Another Vault may have it too.
func testPodsPrefix(t *target.Target) string { return t.CustodyPrefix + "-twin-" }

// testPodPrefix returns the secret name prefix of a check's test pod. Other checks may run test pods concurrently.
func testPodPrefix(r *conformance.Case) string {
	return testPodsPrefix(r.Target) + r.ID + "-" + strings.ToLower(r.Check.ID)
}

// testPodName returns the name of a check's test pod, without its ordinal.
func testPodName(check, run string) string { return "vaultproof-" + strings.ToLower(check) + "-" + run }

// runAndCheck matches what follows testPodsPrefix in the name of a test pod's secret.
var runAndCheck = regexp.MustCompile(`^(\d{8}t\d{6}-[0-9a-f]{4})-(boot-\d+)`)

// mayErase verifies, before anything is written, that the runner can delete the test pod's secrets.
func (tw *testPod) mayErase(ctx context.Context, r *conformance.Case) error {
	if tw.target.Custody == nil {
		return r.ObservationError(fmt.Errorf("%w: %s", target.ErrNoCustody, tw.target.CustodyReason))
	}
	var can bool
	tw.store, can = tw.target.Custody.(*custody.Client)
	if !can {
		return r.Skip("this key store cannot delete secrets, so a test pod would leave its secrets behind")
	}
	//lint:ignore ownership tests the permission on a name with this run's ID, which no secret has
	switch err := tw.store.Delete(ctx, tw.prefix+"-none"); {
	case err == nil, errors.Is(err, custody.ErrNotFound):
		return nil
	case errors.Is(err, custody.ErrDenied):
		return r.Skip("a test pod would leave its secrets in the key store: allow service account %s/%s to delete secrets whose names start with %s-twin- (%v)",
			target.SystemNamespace, target.RunnerAccount, tw.target.CustodyPrefix, err)
	default:
		return r.ObservationError(err)
	}
}

// deleteSecrets deletes the test pod's secrets, and those of the test pods of killed runs.
func (tw *testPod) deleteSecrets(ctx context.Context) error {
	names, err := tw.target.CustodySecrets(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, id := range (&keys.Ring{Prefix: tw.prefix}).Secrets() {
		if slices.Contains(names, id) { // the name has the random ID of this run
			errs = append(errs, tw.store.DeleteOwned(ctx, id, custody.Proof{}))
		}
	}
	seen := map[string]bool{}
	for _, name := range names {
		rest, found := strings.CutPrefix(name, testPodsPrefix(tw.target))
		match := runAndCheck.FindStringSubmatch(rest)
		if !found || match == nil || match[1] == tw.run || seen[match[0]] {
			continue
		}
		seen[match[0]] = true
		errs = append(errs, tw.deleteLeftovers(ctx, testPodsPrefix(tw.target)+match[0], testPodName(match[2], match[1])+"-0", names))
	}
	if err := owned.Warn(errors.Join(errs...)); err != nil {
		return fmt.Errorf("deleting the secrets of a test pod: %w", err)
	}
	return nil
}

// deleteLeftovers deletes the secrets of another run's test pod, once that pod is gone. The proof is the pod's claim.
func (tw *testPod) deleteLeftovers(ctx context.Context, prefix, pod string, existing []string) error {
	_, err := tw.target.Client.CoreV1().Pods(tw.target.Namespace).Get(ctx, pod, metav1.GetOptions{})
	if !apierrors.IsNotFound(err) {
		return err
	}
	ring := &keys.Ring{Store: tw.store, Prefix: prefix}
	history, err := ring.ReadHistory(ctx)
	if err != nil && !errors.Is(err, custody.ErrCorrupt) {
		return err
	}
	holder := history.Initial().Holder
	_, others := history.Users(keys.DeploymentOf(holder))
	if len(others) == 0 && (holder == pod || strings.HasPrefix(holder, keys.Holder(pod, tw.target.Namespace, ""))) {
		return keys.DeleteClaimed(ctx, tw.store, prefix, history)
	}
	var errs []error
	for _, id := range ring.Secrets() {
		switch {
		case !slices.Contains(existing, id):
		case holder != "":
			errs = append(errs, tw.store.Kept("the Vault of "+holder+" has claimed it", id))
		default: // before its claim, a pod writes only a test value
			errs = append(errs, tw.store.DeleteOwned(ctx, id, custody.Proof{Empty: id != ring.ProofID()}))
		}
	}
	return errors.Join(errs...)
}
