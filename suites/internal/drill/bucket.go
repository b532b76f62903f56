package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"google.golang.org/api/option"
	"google.golang.org/api/storage/v1"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot/snapshotfile"
	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

var errNoBackup = errors.New("none exists there")

// location is a prefix in a bucket.
type location struct{ scheme, bucket, prefix string }

// parseBucket does not parse a URL, because an object's name can contain ? and %.
func parseBucket(text string) (l location, err error) {
	scheme, rest, _ := strings.Cut(text, "://")
	l.scheme = strings.ToLower(scheme)
	l.bucket, l.prefix, _ = strings.Cut(rest, "/")
	if l.scheme != "gs" && l.scheme != "s3" || l.bucket == "" || strings.ContainsAny(l.bucket, ":@") {
		return l, errors.New("the backup must be a file, -, gs://BUCKET/PREFIX or s3://BUCKET/PREFIX, without credentials or a port")
	}
	return l, nil
}

// object is an entry of a bucket.
type object struct {
	name    string
	created time.Time
	size    int64
	open    func() (io.ReadCloser, error)
}

// fromBucket reads the newest backup under a prefix.
func (d *drill) fromBucket(ctx context.Context, text string) (*vaultcopy.Archive, error) {
	l, err := parseBucket(text)
	if err != nil {
		return nil, err
	}
	list := listS3
	if l.scheme == "gs" {
		list = listGoogle
	}
	found := candidates{prefix: l.prefix}
	err = list(ctx, l, found.add)
	switch {
	case err != nil:
		return nil, fmt.Errorf("listing %s: %w", text, err)
	case len(found.newest) == 0:
		return vaultcopy.MissingArchive(text, errNoBackup), nil
	}
	root := l.scheme + "://" + l.bucket + "/"
	backup, newer := found.choose()
	if len(newer) > 0 {
		note := "the newer object " + root + newer[0].name + " was passed over, because it could not be read as a Raft snapshot"
		if len(newer) > 1 {
			note += ", like " + english.Count(len(newer)-1, "other")
		}
		d.notes = append(d.notes, note)
	}
	file, err := snapshotfile.Stream(ctx, backup.open)
	return vaultcopy.NewArchive(root+backup.name, file, err)
}

// amazonRegion excludes the regions of other providers, such as auto, for which the client would contact Amazon.
var amazonRegion = regexp.MustCompile(`^[a-z]{2,4}(-[a-z]+)+-[0-9]+$`)

// listS3 contacts only the endpoint or the region that the user has set, and takes no credentials from a metadata server.
func listS3(ctx context.Context, l location, visit func(object)) error {
	region := cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	address := cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"))
	if address == "" && !amazonRegion.MatchString(region) {
		return errors.New("set $AWS_REGION for Amazon S3, or $AWS_ENDPOINT_URL for another server")
	}
	endpoint, err := url.Parse(cmp.Or(address, "https://s3."+region+".amazonaws.com"))
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || strings.Trim(endpoint.Path, "/") != "" {
		return errors.New("$AWS_ENDPOINT_URL must have the form https://HOST:PORT")
	}
	client, err := minio.New(endpoint.Host, &minio.Options{
		Secure: endpoint.Scheme == "https", Region: region, MaxRetries: 3,
		Creds: credentials.NewChainCredentials([]credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}}),
	})
	if err != nil {
		return err
	}
	client.SetS3EnableDualstack(false) // that is another host
	for o := range client.ListObjectsIter(ctx, l.bucket, minio.ListObjectsOptions{Prefix: l.prefix, Recursive: true}) {
		if o.Err != nil {
			return fmt.Errorf("%w (at %s, with $AWS_ACCESS_KEY_ID or the profile in ~/.aws)", o.Err, endpoint.Host)
		}
		visit(object{o.Key, o.LastModified, o.Size, func() (io.ReadCloser, error) {
			return client.GetObject(ctx, l.bucket, o.Key, minio.GetObjectOptions{})
		}})
	}
	return ctx.Err() // the iterator ends without an error
}

func listGoogle(ctx context.Context, l location, visit func(object)) error {
	options := []option.ClientOption{option.WithScopes(storage.DevstorageReadOnlyScope)}
	if emulator := os.Getenv("STORAGE_EMULATOR_HOST"); emulator != "" {
		if !strings.Contains(emulator, "://") {
			emulator = "http://" + emulator
		}
		options = []option.ClientOption{option.WithEndpoint(strings.TrimSuffix(emulator, "/") + "/storage/v1/"), option.WithoutAuthentication()}
	} else if !hasGoogleCredentials() {
		return errors.New("no Google credentials are set: run `gcloud auth application-default login`, set " +
			"$GOOGLE_APPLICATION_CREDENTIALS, or on Google Cloud set $GCE_METADATA_HOST to metadata.google.internal")
	}
	service, err := storage.NewService(ctx, options...)
	if err != nil {
		return err
	}
	return service.Objects.List(l.bucket).Prefix(l.prefix).Pages(ctx, func(page *storage.Objects) error {
		for _, o := range page.Items {
			created, err := time.Parse(time.RFC3339, o.TimeCreated)
			if err != nil {
				return fmt.Errorf("reading the creation time of %s: %w", o.Name, err)
			}
			visit(object{o.Name, created, int64(o.Size), func() (io.ReadCloser, error) {
				response, err := service.Objects.Get(l.bucket, o.Name).Context(ctx).Download()
				if err != nil {
					return nil, err
				}
				return response.Body, nil
			}})
		}
		return nil
	})
}

// hasGoogleCredentials reports whether Google's client finds credentials without searching for a metadata server.
func hasGoogleCredentials() bool {
	home, _ := os.UserHomeDir()
	_, err := os.Stat(filepath.Join(home, ".config", "gcloud", "application_default_credentials.json"))
	return err == nil || os.Getenv("GOOGLE_APPLICATION_CREDENTIALS") != "" || os.Getenv("GCE_METADATA_HOST") != ""
}
