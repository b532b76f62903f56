package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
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

// listS3 contacts only the endpoint or the region that the user has set.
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
	creds, source, err := amazonCredentials(ctx, region)
	if err != nil {
		return err
	}
	client, err := minio.New(endpoint.Host, &minio.Options{Secure: endpoint.Scheme == "https", Region: region, MaxRetries: 3, Creds: creds})
	if err != nil {
		return err
	}
	client.SetS3EnableDualstack(false) // that is another host
	for o := range client.ListObjectsIter(ctx, l.bucket, minio.ListObjectsOptions{Prefix: l.prefix, Recursive: true}) {
		if o.Err != nil {
			return fmt.Errorf("%w (at %s, with %s)", o.Err, endpoint.Host, source)
		}
		visit(object{o.Key, o.LastModified, o.Size, func() (io.ReadCloser, error) {
			return client.GetObject(ctx, l.bucket, o.Key, minio.GetObjectOptions{})
		}})
	}
	return ctx.Err() // the iterator ends without an error
}

func listGoogle(ctx context.Context, l location, visit func(object)) error {
	options, err := googleOptions()
	if err != nil {
		return err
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
