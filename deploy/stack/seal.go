package stack

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Seal selects how Vault is unsealed: [Shamir], or gcpckms:// followed by the resource name of a Cloud KMS key.
type Seal string

// Shamir is the seal whose unseal keys the sidecar reads from the key store.
const Shamir Seal = "shamir"

// SealField is the key in ConfigMap vault-custody that records a seal other than Shamir.
const SealField = "seal"

const (
	kmsScheme = "gcpckms://"
	// sealAnnotation on the PVCs records a seal other than Shamir.
	sealAnnotation = "vaultproof.dev/seal"
)

// CloudKMS returns the seal for a key, given as projects/PROJECT/locations/LOCATION/keyRings/RING/cryptoKeys/KEY.
func CloudKMS(key string) Seal { return Seal(kmsScheme + key) }

// Check returns an error if the seal is neither valid nor empty.
func (s Seal) Check() error {
	if s == "" || s == Shamir {
		return nil
	}
	name, found := strings.CutPrefix(string(s), kmsScheme)
	if !found {
		return fmt.Errorf("invalid seal %.200q: use %s, or %s", string(s), Shamir,
			CloudKMS("projects/PROJECT/locations/LOCATION/keyRings/RING/cryptoKeys/KEY"))
	}
	_, err := custody.ParseKMSKey(name)
	return err
}

// Key returns the Cloud KMS key of a valid seal, if it has one.
func (s Seal) Key() (key custody.KMSKey, found bool) {
	key, err := custody.ParseKMSKey(strings.TrimPrefix(string(s), kmsScheme))
	return key, err == nil
}

// DeployedSeal returns the seal of the stack in a namespace, even if only its PVCs or its key store settings remain,
// and whether it has data. It returns Shamir if there is no stack.
func DeployedSeal(ctx context.Context, client kubernetes.Interface, namespace string) (seal Seal, hasData bool, err error) {
	// The StatefulSet's claim template is immutable, whereas kubectl may have changed the ConfigMap.
	set, err := client.AppsV1().StatefulSets(namespace).Get(ctx, statefulSetName, metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return "", false, fmt.Errorf("reading the seal of StatefulSet %s/%s: %w", namespace, statefulSetName, err)
	}
	deployed := err == nil
	claims, err := dataClaims(ctx, client, namespace)
	if err != nil && !apierrors.IsForbidden(err) {
		return "", false, fmt.Errorf("reading the seal of the PVCs in namespace %s: %w", namespace, err)
	}
	if deployed {
		claims = append(claims, set.Spec.VolumeClaimTemplates...)
	}
	for _, claim := range claims {
		seal = cmp.Or(seal, Seal(claim.Annotations[sealAnnotation]))
	}
	if seal == "" && !deployed { // PVCs that were restored from disk snapshots have no annotation
		settings, err := deployedSettings(ctx, client, namespace)
		if err != nil {
			return "", false, err
		}
		seal = Seal(settings[SealField])
	}
	return cmp.Or(seal, Shamir), deployed || len(claims) > 0, seal.Check()
}

// withExisting fills in what an existing stack keeps: its sizes, and its seal unless one is requested.
func withExisting(ctx context.Context, client kubernetes.Interface, opts Options) (Options, error) {
	if opts.Seal == "" {
		seal, _, err := DeployedSeal(ctx, client, opts.Namespace)
		if ignoreForbidden(err) != nil {
			return opts, err
		}
		opts.Seal, opts.keepsSeal = seal, true
	}
	return withExistingSizes(ctx, client, opts)
}

// checkSeal reports a change of the seal on existing data.
func checkSeal(ctx context.Context, client kubernetes.Interface, opts Options) ([]error, error) {
	if opts.keepsSeal {
		return nil, nil
	}
	deployed, hasData, err := DeployedSeal(ctx, client, opts.Namespace)
	if err != nil || !hasData || opts.Seal == "" || opts.Seal == deployed {
		return nil, ignoreForbidden(err)
	}
	return []error{fmt.Errorf("the data in namespace %s has the seal %s, and Vault could not unseal it with %s, so nothing "+
		"was deployed; vaultproof does not migrate seals: keep the existing seal, or deploy a new Vault in another "+
		"namespace. If you no longer need the data, first run `vaultproof remove --context CONTEXT -n %[1]s --data --keys`",
		opts.Namespace, deployed, opts.Seal)}, nil
}
