package kms

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"cloud.google.com/go/kms/apiv1/kmspb"

	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// maxVersions limits the list of versions. It covers 80 years of monthly rotation.
const maxVersions = 1000

func (k *Key) versions(ctx context.Context) ([]*kmspb.CryptoKeyVersion, error) {
	ctx, cancel := k.call(ctx, "parent")
	defer cancel()
	response, err := k.api.ListCryptoKeyVersions(ctx,
		&kmspb.ListCryptoKeyVersionsRequest{Parent: k.String(), PageSize: maxVersions})
	return response.GetCryptoKeyVersions(), k.failure("list the versions of", err)
}

// Disabled returns the names of the versions that cannot decrypt now, but can be enabled again. The name of a version
// that is scheduled for destruction is followed by the commands that save it.
func (k *Key) Disabled(ctx context.Context) (names []string, err error) {
	versions, err := k.versions(ctx)
	for _, version := range versions {
		switch version.GetState() {
		case kmspb.CryptoKeyVersion_DISABLED:
			names = append(names, version.GetName())
		case kmspb.CryptoKeyVersion_DESTROY_SCHEDULED:
			names = append(names, version.GetName()+" ("+k.rescue(version)+")")
		}
	}
	return names, err
}

// withRescue replaces the fix in the error of a call if the named version is scheduled for destruction.
func (k *Key) withRescue(ctx context.Context, err error, name string) error {
	failed, ok := errors.AsType[*custody.Error](err)
	if !ok || !errors.Is(err, custody.ErrState) {
		return err
	}
	versions, _ := k.versions(ctx) // without the list, the general fix remains
	for _, version := range versions {
		// Compare the numbers, because a name can have the project's ID or its number.
		same := path.Base(version.GetName()) == path.Base(name)
		if same && version.GetState() == kmspb.CryptoKeyVersion_DESTROY_SCHEDULED {
			failed.Remedy = k.rescue(version)
		}
	}
	return err
}

// rescue returns the deadline and the commands for a version that is scheduled for destruction. Restoring it leaves it
// disabled.
func (k *Key) rescue(version *kmspb.CryptoKeyVersion) string {
	arguments := fmt.Sprintf("%s --key=%s --keyring=%s --location=%s --project=%s",
		path.Base(version.GetName()), k.Name, k.Ring, k.Location, k.Project)
	return fmt.Sprintf("Cloud KMS permanently destroys this version at %s: before then, run "+
		"`gcloud kms keys versions restore %s` and `gcloud kms keys versions enable %[2]s`",
		version.GetDestroyTime().AsTime().Format(time.RFC3339), arguments)
}
