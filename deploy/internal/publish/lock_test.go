package publish

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/ingress/traefik"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestLock(t *testing.T) {
	path := filepath.Join(t.TempDir(), "images.lock")
	write := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want := Lock{Registry: "r.example/vaults", Images: map[string]Locked{"hashicorp/vault:1.21.1": {Digest: "sha256:1", Platforms: []string{"linux/amd64"}}}}
	text, err := want.YAML()
	if err != nil {
		t.Fatal(err)
	}
	write(string(text))
	got, err := ReadLock(path)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("wrote %+v, but read %+v (%v)", want, got, err)
	}
	if !maps.Equal(got.Digests(), map[string]string{"hashicorp/vault:1.21.1": "sha256:1"}) {
		t.Errorf("the digests are %v", got.Digests())
	}
	for text, want := range map[string]string{
		"":                      "has no registry",
		"images: [a]":           "is not a lock file",
		"registry: r.example\n": "no images",
		"registry: a/b\nimages: {x: {digest: y}}\n": "Docker Hub",
		"registry: r.example\nimage: {}\n":          "is not a lock file",
	} {
		write(text)
		if _, err := ReadLock(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	more := Lock{Registry: want.Registry, Images: map[string]Locked{"traefik:v3": {Digest: "sha256:2"}}}
	more.Keep(want)
	more.Keep(Lock{Registry: "other.example", Images: map[string]Locked{"pause:3": {}}})
	if !maps.Equal(more.Digests(), map[string]string{"hashicorp/vault:1.21.1": "sha256:1", "traefik:v3": "sha256:2"}) {
		t.Errorf("after a push of one image there is %v", more.Digests())
	}
	if _, err := ReadLock(path + "x"); err == nil {
		t.Error("reading a missing file succeeded")
	}
}

func TestTheIngressGetsTheFixedTraefikUnlessTheLockLacksIt(t *testing.T) {
	fixed, built := "traefik:"+images.DefaultTraefik, "traefik:"+images.TraefikVersion
	for want, pushed := range map[string][]string{fixed: {built, fixed}, built: {built}} {
		lock, opts := Lock{Registry: "r.example", Images: map[string]Locked{}}, traefik.Options{Overlay: "gke"}
		for _, name := range pushed {
			lock.Images[name] = Locked{Digest: "sha256:1"}
		}
		lock.Pin(nil, &opts, nil)
		objects, err := traefik.Render(opts)
		testutil.Must(t, err)
		text, err := objects.YAML()
		testutil.Must(t, err)
		if !strings.Contains(string(text), "image: r.example/"+want+"@sha256:1") {
			t.Errorf("with %q in the lock file, the ingress does not run %s", pushed, want)
		}
	}
}
