package places

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"strings"

	secretmanager "cloud.google.com/go/secretmanager/apiv1"
	"cloud.google.com/go/secretmanager/apiv1/secretmanagerpb"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// custodian is a key store that exposes its Secret Manager client.
type custodian interface{ API() *secretmanager.Client }

// records searches the key store's metadata of the target's secrets: names, labels, annotations, and the list of
// versions. None of it is protected like a payload.
func records(custody custodian, t *target.Target) Source {
	return Source{Name: "key store metadata", Each: func(ctx context.Context, visit Visit) error {
		all := custody.API().ListSecrets(ctx, &secretmanagerpb.ListSecretsRequest{Parent: "projects/" + t.CustodyProject})
		for secret, err := range all.All() {
			if err != nil {
				return fmt.Errorf("listing the secrets in the key store: %w", err)
			}
			name := path.Base(secret.GetName())
			if !strings.HasPrefix(name, t.CustodyPrefix+"-") {
				continue
			}
			text, err := recordOf(ctx, custody.API(), secret)
			if err != nil {
				return err
			}
			if err := visit("key store metadata of "+name, bytes.NewReader(text)); err != nil {
				return err
			}
		}
		return nil
	}}
}

// recordOf returns one secret with its versions, as JSON.
func recordOf(ctx context.Context, api *secretmanager.Client, secret *secretmanagerpb.Secret) ([]byte, error) {
	messages := []proto.Message{secret}
	versions := api.ListSecretVersions(ctx, &secretmanagerpb.ListSecretVersionsRequest{Parent: secret.GetName()})
	for version, err := range versions.All() {
		if err != nil {
			return nil, fmt.Errorf("listing the versions of %s in the key store: %w", path.Base(secret.GetName()), err)
		}
		messages = append(messages, version)
	}
	var text []byte
	for _, m := range messages {
		encoded, err := protojson.Marshal(m)
		if err != nil {
			return nil, fmt.Errorf("encoding the key store metadata of %s: %w", path.Base(secret.GetName()), err)
		}
		text = append(append(text, encoded...), '\n')
	}
	return text, nil
}
