package manifests

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	secretCount = 100
	// The names of what a rehearsal stores in Vault.
	kvMount, transitMount, readerPolicy = "rehearsal-kv", "rehearsal-transit", "rehearsal-reader"
)

var errDataChanged = errors.New("it is missing or has another value")

// testData is what Vault must still have after the change.
type testData struct {
	value, token, ciphertext string
}

func secretPath(i int) string { return fmt.Sprintf("%s/secret-%d", kvMount, i) }

func (d *testData) write(ctx context.Context, admin *api.Client) error {
	d.value = base64.StdEncoding.EncodeToString([]byte(rand.Text()))
	for path, engine := range map[string]string{kvMount: "kv", transitMount: "transit"} {
		if err := admin.Sys().MountWithContext(ctx, path, &api.MountInput{Type: engine}); err != nil {
			return err
		}
	}
	for i := range secretCount {
		if _, err := admin.Logical().WriteWithContext(ctx, secretPath(i), map[string]any{"value": d.value}); err != nil {
			return err
		}
	}
	encrypted, err := admin.Logical().WriteWithContext(ctx, transitMount+"/encrypt/key", map[string]any{"plaintext": d.value})
	if err != nil {
		return err
	}
	d.ciphertext = field(encrypted, "ciphertext")
	rules := fmt.Sprintf("path \"%s/*\" { capabilities = [\"read\"] }\npath \"%s/decrypt/key\" { capabilities = [\"update\"] }", kvMount, transitMount)
	if err := admin.Sys().PutPolicyWithContext(ctx, readerPolicy, rules); err != nil {
		return err
	}
	reader, err := admin.Auth().Token().CreateOrphanWithContext(ctx, &api.TokenCreateRequest{Policies: []string{readerPolicy}, Period: "24h"})
	if err != nil {
		return err
	}
	d.token = reader.Auth.ClientToken
	return nil
}

// verify reads everything with the stored token, which also tests that token and its policy.
func (d *testData) verify(ctx context.Context, client *api.Client) error {
	client.SetToken(d.token)
	for i := range secretCount {
		secret, err := client.Logical().ReadWithContext(ctx, secretPath(i))
		if err != nil {
			return err
		}
		if field(secret, "value") != d.value {
			return fmt.Errorf("%s: %w", secretPath(i), errDataChanged)
		}
	}
	decrypted, err := client.Logical().WriteWithContext(ctx, transitMount+"/decrypt/key", map[string]any{"ciphertext": d.ciphertext})
	if err == nil && field(decrypted, "plaintext") != d.value {
		return fmt.Errorf("the transit key: %w", errDataChanged)
	}
	return err
}

func field(secret *api.Secret, name string) string {
	if secret == nil {
		return ""
	}
	value, _ := secret.Data[name].(string)
	return value
}

// requireDurableData fails if the old manifests lose Vault's data at every restart, which proves nothing about the new ones.
func requireDurableData(ctx context.Context, vault *target.Target) error {
	traits, err := vault.Traits(ctx)
	if err != nil || traits.Raft() && traits.Replicas > 2 { // the other pods restore it
		return err
	}
	pods, err := vault.Pods(ctx)
	if err != nil {
		return err
	}
	why, err := vault.DataLossReason(ctx, traits, pods)
	if why != "" {
		return errors.New("no change can be rehearsed, because the old manifests lose Vault's data when a pod is replaced: " + why)
	}
	if errors.Is(err, target.ErrDataUnseen) { // the verification shows it
		return nil
	}
	return err
}
