package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"google.golang.org/api/option"
	"google.golang.org/api/storage/v1"
)

// amazonCredentials returns the first credentials that the user has configured, and their source. Unlike minio's chain,
// it does not continue anonymously after an error.
func amazonCredentials(ctx context.Context, region string) (_ *credentials.Credentials, source string, _ error) {
	type provider struct {
		source string
		credentials.Provider
	}
	providers := []provider{
		{"$AWS_ACCESS_KEY_ID", &credentials.EnvAWS{}},
		{"the profile in ~/.aws", &credentials.FileAWSCredentials{}},
	}
	// Without one of these variables, the provider IAM would query the node's metadata server.
	if os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "" {
		sts := cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL"))
		providers = append(providers, provider{"$AWS_WEB_IDENTITY_TOKEN_FILE", &credentials.IAM{Endpoint: sts, Region: region}})
	} else if os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "" {
		providers = append(providers, provider{"$AWS_CONTAINER_CREDENTIALS_FULL_URI", &credentials.IAM{}})
	}
	var failures []error
	for _, p := range providers {
		creds := credentials.New(p.Provider)
		value, err := creds.GetWithContext(&credentials.CredContext{Context: ctx})
		switch {
		case err == nil && value.AccessKeyID != "" && value.SecretAccessKey != "":
			return creds, p.source, nil
		case err != nil && !hasNoProfiles(p.Provider, err):
			failures = append(failures, fmt.Errorf("getting credentials from %s: %w", p.source, err))
		}
	}
	return nil, "no credentials: set $AWS_ACCESS_KEY_ID, or a profile without role_arn", errors.Join(failures...)
}

// hasNoProfiles reports whether an error only means that ~/.aws has no files. Unlike errors.Is, os.IsNotExist does not
// match the wrapped error for a missing SSO token.
func hasNoProfiles(p credentials.Provider, err error) bool {
	_, readsProfiles := p.(*credentials.FileAWSCredentials)
	failed, onFile := errors.AsType[*fs.PathError](err)
	return readsProfiles && onFile && failed.Op == "open" && os.IsNotExist(err)
}

// googleOptions selects the emulator, or else Cloud Storage with Application Default Credentials.
func googleOptions() ([]option.ClientOption, error) {
	emulator := strings.TrimSuffix(os.Getenv("STORAGE_EMULATOR_HOST"), "/")
	switch {
	case emulator != "":
		if !strings.Contains(emulator, "://") {
			emulator = "http://" + emulator
		}
		return []option.ClientOption{option.WithEndpoint(emulator + "/storage/v1/"), option.WithoutAuthentication()}, nil
	case !hasGoogleCredentials():
		return nil, errors.New("no Google credentials are set: run `gcloud auth application-default login`, set " +
			"$GOOGLE_APPLICATION_CREDENTIALS, or on Google Cloud set $GCE_METADATA_HOST to metadata.google.internal")
	}
	return []option.ClientOption{option.WithScopes(storage.DevstorageReadOnlyScope)}, nil
}

// hasGoogleCredentials reports whether Google's client finds credentials without searching for a metadata server.
func hasGoogleCredentials() bool {
	home, _ := os.UserHomeDir()
	_, err := os.Stat(filepath.Join(home, ".config", "gcloud", "application_default_credentials.json"))
	return err == nil || os.Getenv("GOOGLE_APPLICATION_CREDENTIALS") != "" || os.Getenv("GCE_METADATA_HOST") != ""
}
