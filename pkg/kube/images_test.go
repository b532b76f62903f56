package kube

import (
	"strings"
	"testing"
)

func TestInRegistry(t *testing.T) {
	for _, c := range []struct{ registry, image, want string }{
		{"", "hashicorp/vault:1.21.1", "hashicorp/vault:1.21.1"},
		{"r.example", "hashicorp/vault:1.21.1", "r.example/hashicorp/vault:1.21.1"},
		{"r.example:5000/a/b/", "docker.io/hashicorp/vault:1.21.1", "r.example:5000/a/b/hashicorp/vault:1.21.1"},
		{"r.example", "docker.io/library/traefik:v3", "r.example/traefik:v3"},
		{"r.example", "traefik:v3", "r.example/traefik:v3"},
		{"r.example", "registry.k8s.io/pause:3.10.2", "r.example/pause:3.10.2"},
		{"r.example", "ghcr.io/chaos-mesh/chaos-daemon:v2", "r.example/chaos-mesh/chaos-daemon:v2"},
		{"r.example", "localhost:5000/x@sha256:1", "r.example/x@sha256:1"},
		{"r.example/a", "r.example/a/hashicorp/vault:1", "r.example/a/hashicorp/vault:1"},
	} {
		if got := InRegistry(c.registry, c.image); got != c.want {
			t.Errorf("%s in %q is %s, want %s", c.image, c.registry, got, c.want)
		}
	}
}

func TestCheckRegistry(t *testing.T) {
	for registry, want := range map[string]string{
		"": "", "r.example": "", "r.example:5000/a/b": "", "localhost/x": "", "localhost:5000": "", "europe-west1-docker.pkg.dev/p/r/": "",
		"https://r.example": "omit the URL scheme",
		"team/vault":        "resolve to Docker Hub",
		"r.example/a b":     "specify a host and an optional path",
		"r.example//a":      "specify a host and an optional path",
		"r.example/a@b":     "specify a host and an optional path",
		"r.example/Team":    "must be lowercase",
	} {
		err := CheckRegistry(registry)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %v, want %q", registry, err, want)
		}
	}
}

func TestTakeImagesFrom(t *testing.T) {
	const manifest = `apiVersion: batch/v1
kind: CronJob
metadata: {name: drill}
spec:
  jobTemplate:
    spec:
      template:
        spec:
          initContainers: [{name: a, image: hashicorp/vault:1}]
          containers: [{name: b, image: "traefik:3"}, {name: c, image: "r.example/own@sha256:1"}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: m}
data: {image: "hashicorp/vault:1"}
`
	digests := map[string]string{"hashicorp/vault:1": "sha256:aa", "traefik:3": "sha256:bb"}
	for name, c := range map[string]struct {
		registry string
		digests  map[string]string
		want     []string
		refusal  string
	}{
		"unchanged":         {want: []string{"image: hashicorp/vault:1\n", "image: traefik:3\n"}},
		"by their tags":     {registry: "r.example", want: []string{"image: r.example/hashicorp/vault:1\n", "image: r.example/traefik:3\n", "image: r.example/own@sha256:1\n"}},
		"by their digests":  {registry: "r.example/", digests: digests, want: []string{"image: r.example/hashicorp/vault:1@sha256:aa\n", "image: r.example/traefik:3@sha256:bb\n", "image: r.example/own@sha256:1\n"}},
		"one is not pinned": {registry: "r.example", digests: map[string]string{"traefik:3": "sha256:bb"}, refusal: "uses image hashicorp/vault:1, which has no digest"},
		"no registry":       {digests: digests, refusal: "require a registry"},
	} {
		objects, err := Decode([]byte(manifest))
		if err != nil {
			t.Fatal(err)
		}
		err = objects.TakeImagesFrom(c.registry, c.digests)
		if c.refusal != "" {
			if err == nil || !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("%s: %v, want %q", name, err, c.refusal)
			}
			continue
		}
		text, yamlErr := objects.YAML()
		if err != nil || yamlErr != nil {
			t.Fatal(err, yamlErr)
		}
		for _, want := range append(c.want, "data:\n  image: hashicorp/vault:1\n") {
			if !strings.Contains(string(text), want) {
				t.Errorf("%s: there is no %q in\n%s", name, want, text)
			}
		}
	}
}

func TestSplitTag(t *testing.T) {
	for image, want := range map[string][2]string{
		"hashicorp/vault:1.21.1":           {"hashicorp/vault", "1.21.1"},
		"registry:5000/vault":              {"registry:5000/vault", ""},
		"registry:5000/vault:v1@sha256:00": {"registry:5000/vault", "v1"},
		"vault@sha256:00":                  {"vault", ""},
	} {
		if name, tag := SplitTag(image); name != want[0] || tag != want[1] {
			t.Errorf("%s is split into %q and %q, want %q", image, name, tag, want)
		}
	}
}

func TestErrorsNameTheCommandThatMirrorsVault(t *testing.T) {
	const command = "vaultproof images push r.example/team --vault-version 2.2.2"
	objects, err := Decode([]byte(`{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{image: "hashicorp/vault:2.2.2"}]}}`))
	if err != nil {
		t.Fatal(err)
	}
	err = objects.TakeImagesFrom("r.example/team", map[string]string{"hashicorp/vault:2.0.4": "sha256:aa"})
	if err == nil || !strings.Contains(err.Error(), command+" --lock FILE") {
		t.Errorf("a version without a digest: %v, want %q", err, command)
	}
	if advice := MirrorAdvice("r.example/team/hashicorp/vault:2.2.2"); !strings.Contains(advice, command) {
		t.Errorf("the advice is %q, want %q", advice, command)
	}
	for _, image := range []string{
		"hashicorp/vault:2.2.2", "docker.io/hashicorp/vault:2.2.2", "r.example/hashicorp/vault:2.2.2-ubi", "r.example/traefik:3.7.1",
	} {
		if advice := MirrorAdvice(image); advice != "" {
			t.Errorf("%s is not a mirrored release of Vault, but the advice is %q", image, advice)
		}
	}
}
