package vaulttest

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/suites/internal/run/switches"
)

// KeyStoreOutage makes Secret Manager unavailable to the hardened stack on kind, or Cloud KMS if that is its seal.
//
// Only a pod that restarts needs the key store, so pass this fault to [Overlap] with one such as [DrainActive], whose
// node is then uncordoned during the outage. Its witness is a failed call in the key store's access log.
func KeyStoreOutage(now faulttest.State) (fault.Fault, error) {
	ctx, cancel := context.WithTimeout(context.Background(), chooseTimeout)
	defer cancel()
	service, err := switches.KeyStoreOf(ctx, now.Vault)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", fault.ErrUnavailable, err)
	}
	traits, err := now.Vault.Traits(ctx)
	if err != nil {
		return nil, err
	}
	service.KMS = traits.AutoUnseal()
	return keyStoreOutage{&fault.CustodyOutage{Switch: service, Fault: fault.CustodyFault{Mode: "unavailable"}}}, nil
}

// keyStoreOutage lets Inject refuse that fault on its own.
type keyStoreOutage struct{ *fault.CustodyOutage }

func (f keyStoreOutage) Unwrap() fault.Fault { return f.CustodyOutage }

// RotateCertificate permanently replaces Vault's certificate and private key, with the same CA. Its witness is the new
// certificate in a handshake with every running pod. It requires cert-manager or the hardened stack's CA.
func RotateCertificate(now faulttest.State) (fault.Fault, error) {
	rotate := func(ctx context.Context) (string, error) {
		leaf, err := stack.RenewCertificate(ctx, now.Vault)
		if errors.Is(err, stack.ErrNoRenewal) {
			err = fmt.Errorf("%w: %w", fault.ErrUnavailable, err)
		}
		if err != nil {
			return "", err
		}
		evidence := fmt.Sprint("every running pod serves the certificate with serial ", leaf.SerialNumber)
		return witness(ctx, evidence, func(ctx context.Context) bool {
			_ = stack.HastenCertificate(ctx, now.Vault) // without it, the kubelets refresh at their normal interval
			pods, _ := now.Vault.Pods(ctx)
			pods = slices.DeleteFunc(pods, func(pod corev1.Pod) bool { return pod.Status.Phase != corev1.PodRunning })
			return len(pods) > 0 && !slices.ContainsFunc(pods, func(pod corev1.Pod) bool {
				chain, err := now.Vault.ServedChain(ctx, pod.Name, sampleTimeout)
				return err != nil || !chain[0].Equal(leaf)
			})
		})
	}
	return &fault.Func{Name: "certificate-rotation", Of: now.Vault.Workload(), Do: rotate}, nil
}
