package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/vaultproof/vaultproof/pkg/base/child"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// answerWithin is how long a registry may take to respond before the images are built instead.
const answerWithin = 10 * time.Second

// registries are the URLs whose reachability mode Auto checks. They are used for nothing else.
var registries = []string{"https://registry-1.docker.io/v2/", "https://ghcr.io/v2/"}

// choose returns the mode that Auto stands for on this machine. An existing node image decides, so that
// a machine with a slow network does not wait for the registries every time. A user who cannot build has no
// alternative to pulling, however slowly the registries respond.
func (r *run) choose(ctx context.Context) Mode {
	if child.HostIsLinux() && NodeIsBuilt(ctx) {
		if _, _, err := r.localKubernetes(); err != nil {
			return r.probeRegistries(ctx, http.DefaultClient, r.registries(), time.Now())
		}
		return Build
	}
	if r.pullOnly {
		return Pull
	}
	if _, found := dockerID(ctx, NodeRef); found {
		return Pull
	}
	return r.probeRegistries(ctx, http.DefaultClient, r.registries(), time.Now())
}

// registries returns the URLs of the registries that images are pulled from.
func (r *run) registries() []string {
	if r.registry == "" {
		return registries
	}
	return []string{registryURL(r.registry)}
}

// registryURL returns the API endpoint of the registry that an image's full name begins with.
func registryURL(image string) string {
	address, _, _ := strings.Cut(image, "/")
	if address == "docker.io" {
		return registries[0]
	}
	scheme := "https"
	if registry, err := name.NewRegistry(address); err == nil {
		scheme = registry.Scheme() // http for one on this machine
	}
	return scheme + "://" + address + "/v2/"
}

// reach checks whether registries respond. The result is cached for a day.
func (r *run) reach(ctx context.Context, client *http.Client, urls []string, now time.Time) answer {
	a, known := r.store.cached(urls, now)
	if !known {
		a = answer{Asked: now, Silent: unanswered(ctx, client, urls)}
		// An interrupted request does not show that a registry is unreachable.
		if ctx.Err() == nil {
			if err := r.store.remember(urls, a); err != nil {
				r.log.Warn("cannot cache the registry check: it is repeated on the next run", "reason", err)
			}
		}
	}
	return a
}

// probeRegistries returns Pull if all registries respond, else Build.
func (r *run) probeRegistries(ctx context.Context, client *http.Client, urls []string, now time.Time) Mode {
	a := r.reach(ctx, client, urls, now)
	if a.Silent == "" {
		return Pull
	}
	r.log.Warn("building images: a registry did not respond; use --images pull to try it anyway",
		"registry", a.Silent, "within", answerWithin, "retry", a.Asked.Add(answerFor).Format(time.RFC3339))
	return Build
}

// unanswered returns one of the URLs that do not respond in time, or "". Status 401 counts as a response, because
// registries return it for anonymous requests.
func unanswered(ctx context.Context, client *http.Client, urls []string) string {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	silent := make([]string, len(urls))
	var wg sync.WaitGroup
	for i, u := range urls {
		wg.Go(func() {
			silent[i] = u
			req, err := http.NewRequestWithContext(ctx, http.MethodGet, u, nil)
			if err != nil {
				return
			}
			resp, err := client.Do(req)
			if err != nil {
				return
			}
			defer resp.Body.Close()
			if resp.StatusCode == http.StatusOK || resp.StatusCode == http.StatusUnauthorized {
				silent[i] = ""
			}
		})
	}
	wg.Wait()
	return cmp.Or(silent...)
}

// pulledFrom returns the spec of an image that is pulled from a mirror, or from its own registry if registry is empty.
// It is loaded into the nodes under its official name.
func pulledFrom(registry, ref string) spec {
	from := kube.InRegistry(registry, ref)
	c := &component{name: "pulled-" + path.Base(ref[:strings.LastIndex(ref, ":")]), verb: pulling, salt: []string{from}}
	c.build = func(ctx context.Context, dir string) error {
		source, err := name.NewTag(from)
		if err != nil {
			return fmt.Errorf("image name %q: %w", from, err)
		}
		tag, err := name.NewTag(ref)
		if err != nil {
			return fmt.Errorf("image name %q: %w", ref, err)
		}
		return retryTransient(ctx, pauses, func() error { return pull(ctx, source, tag, filepath.Join(dir, archiveFile)) })
	}
	return spec{ref: ref, pulled: c, layers: []*component{c}}
}

// pulledVault is the official image of a version of Vault. The cache keeps every version.
func (r *run) pulledVault(version string) spec {
	image := pulledFrom(r.registry, VaultImage(version))
	image.pulled.name += "-" + version
	return image
}

// pullImage pulls one image unless it is cached. Only mode Pull tries a registry that does not respond.
func (r *run) pullImage(ctx context.Context, mode Mode, image spec) error {
	c := image.pulled
	if err := newPlan("").settle(r, []*component{c}); err != nil || r.store.has(c.name, c.key) {
		return err
	}
	if mode != Pull {
		url := registryURL(kube.InRegistry(r.registry, image.ref))
		if a := r.reach(ctx, http.DefaultClient, []string{url}, time.Now()); a.Silent != "" {
			return fmt.Errorf("%s did not respond", a.Silent)
		}
	}
	return r.download(ctx, c)
}

// tryPull pulls an image whose program has other sources. It returns only the errors that those would have too.
func (r *run) tryPull(ctx context.Context, mode Mode, image spec) (pulled bool, err error) {
	if mode == Build {
		return false, nil
	}
	if err = simplifyError(r.pullImage(ctx, mode, image)); err == nil || failsEverySource(ctx, err) {
		return err == nil, err
	}
	r.log.Info("the official image is not available: using the next source", "image", image.ref, "reason", err)
	return false, nil
}

// failsEverySource reports whether err makes it pointless to try another source.
func failsEverySource(ctx context.Context, err error) bool {
	return ctx.Err() != nil || errors.Is(err, errNoSpace) || errors.Is(simplifyError(err), errDiskFull)
}

// pull writes an image from a registry to a file, under another name.
func pull(ctx context.Context, source, tag name.Tag, file string) error {
	img, err := remote.Image(source, remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain),
		remote.WithPlatform(v1.Platform{OS: "linux", Architecture: runtime.GOARCH}))
	if err != nil {
		return fmt.Errorf("%w: check the network, or build the images with --images build", err)
	}
	// The layers are fetched while they are written.
	if err := tarball.WriteToFile(file, tag, img); err != nil {
		return fmt.Errorf("writing the image: %w", err)
	}
	return nil
}

// readPulled reads an image that pulledFrom has stored.
func readPulled(ref string, c *component) (Image, error) {
	img, err := tarball.ImageFromPath(c.file(archiveFile), nil)
	if err != nil {
		return Image{}, fmt.Errorf("reading %s: %w", ref, err)
	}
	digest, err := img.Digest()
	if err != nil {
		return Image{}, fmt.Errorf("reading %s: %w", ref, err)
	}
	return Image{Ref: ref, Digest: digest, img: img}, nil
}

// pullNodeStep pulls a node image that kind publishes and gives it the name that clusters are created with.
func pullNodeStep(published string) step {
	return step{title: NodeRef, verb: pulling, do: func(ctx context.Context) error {
		if _, err := (command{args: []string{"docker", "pull", "--quiet", published}}).fetch(ctx); err != nil {
			return err
		}
		_, err := command{args: []string{"docker", "tag", published, NodeRef}}.run(ctx)
		return err
	}}
}
