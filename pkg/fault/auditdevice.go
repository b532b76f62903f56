package fault

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

const (
	// kindAuditDevice is the journal kind of an audit device that [Env.DisableAuditDevice] disabled.
	kindAuditDevice = "AuditDevice"

	// auditDeviceTimeout allows for the election that follows the undoing of a fault.
	auditDeviceTimeout = 45 * time.Second
)

var _ = registerUndo(kindAuditDevice, recoverAuditDevice)

// auditDeviceDetail is the Ref.Detail of an audit device: its settings, and how to find Vault and its token.
type auditDeviceDetail struct {
	vaultAccess
	// Namespace is the UID of Vault's namespace, because a later test Vault can have the same name.
	Namespace types.UID              `json:"namespaceUID"`
	Device    api.EnableAuditOptions `json:"device"`
}

// DisableAuditDevice disables the audit device at a path, and returns the function that enables it again. [Recover]
// does that after a killed run. The device gets a new salt, so call it only for a Vault that vaultproof created for
// testing. enable is never nil, is idempotent, and must also be called after an error.
func (e *Env) DisableAuditDevice(
	ctx context.Context, t *target.Target, admin *api.Client, path string, device api.EnableAuditOptions,
) (enable func(context.Context) error, err error) {
	enable = func(context.Context) error { return nil }
	access, err := accessTo(t)
	if err != nil {
		return enable, err
	}
	namespace, err := e.Client.CoreV1().Namespaces().Get(ctx, e.Namespace, metav1.GetOptions{})
	if err != nil {
		return enable, fmt.Errorf("reading namespace %s: %w", e.Namespace, err)
	}
	detail, err := json.Marshal(auditDeviceDetail{access, namespace.UID, device})
	if err != nil {
		return enable, fmt.Errorf("encoding the journal entry of audit device %s: %w", path, err)
	}
	ref := Ref{Kind: kindAuditDevice, Namespace: e.Namespace, Name: path, Detail: string(detail)}
	if err := e.Journal.Begin(ref); err != nil {
		return enable, err
	}
	enable = func(ctx context.Context) error {
		if _, err := enableAuditDevice(ctx, admin, path, device); err != nil {
			return err
		}
		return e.Journal.Done(ref)
	}
	//lint:ignore ownership the caller has proof that vaultproof created this Vault for testing
	err = admin.Sys().DisableAuditWithContext(ctx, path)
	if err != nil && !vaultclient.HasStatus(err, http.StatusInternalServerError) { // no device may be left to log the response
		return enable, fmt.Errorf("disabling audit device %s: %w", path, err)
	}
	return enable, nil
}

// enableAuditDevice leaves a device that has the path unchanged.
func enableAuditDevice(ctx context.Context, admin *api.Client, path string, device api.EnableAuditOptions) (changed bool, err error) {
	enabled, err := admin.Sys().ListAuditWithContext(ctx)
	if err != nil {
		return false, fmt.Errorf("reading sys/audit: %w", err)
	}
	if enabled[path+"/"] != nil {
		return false, nil
	}
	if err := admin.Sys().EnableAuditWithOptionsWithContext(ctx, path, &device); err != nil {
		return false, fmt.Errorf("enabling audit device %s again: %w", path, err)
	}
	return true, nil
}

func enableAuditCommand(path string, device api.EnableAuditOptions) string {
	args := []string{"vault", "audit", "enable", "-path=" + path, device.Type}
	for _, key := range slices.Sorted(maps.Keys(device.Options)) {
		args = append(args, key+"="+device.Options[key])
	}
	return manualCommand(args...)
}

func recoverAuditDevice(ctx context.Context, r *recovery, ref Ref) (changed bool, err error) {
	var detail auditDeviceDetail
	if err := json.Unmarshal([]byte(ref.Detail), &detail); err != nil {
		return false, fmt.Errorf("reading the journal entry of audit device %s: %w", ref.Name, err)
	}
	ctx, cancel := context.WithTimeout(ctx, auditDeviceTimeout)
	defer cancel()
	namespace, err := r.client.CoreV1().Namespaces().Get(ctx, ref.Namespace, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || err == nil && namespace.UID != detail.Namespace {
		return false, nil // the Vault was removed
	}
	if err == nil {
		err = r.proveVault(ctx, "audit device "+ref.Name, enableAuditCommand(ref.Name, detail.Device))
	}
	if owned.IsKept(err) {
		return false, err
	}
	if err == nil {
		err = r.withAdmin(ctx, ref.Namespace, detail.vaultAccess, func(ctx context.Context, admin *api.Client) (err error) {
			changed, err = enableAuditDevice(ctx, admin, ref.Name, detail.Device)
			return err
		})
	}
	if err != nil {
		return false, fmt.Errorf("%w: audit device %s may still be disabled: %w", errPostponed, ref.Name, err)
	}
	return changed, nil
}
