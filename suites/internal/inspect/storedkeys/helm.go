package storedkeys

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"io"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// helmRelease is the type of the Secret in which Helm stores one revision of a release.
const helmRelease corev1.SecretType = "helm.sh/release.v1"

// withoutChartFiles keeps only the shapes in the values and manifests of a release. A release also contains the chart's
// README, which may show the output of vault operator init as an example.
func (f *Finder) withoutChartFiles(hits []Hit, release field) []Hit {
	byShape := func(h Hit) bool { return h.Evidence != 0 }
	if !slices.ContainsFunc(hits, byShape) {
		return hits
	}
	unpacked, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(release.value)))
	if err != nil {
		return hits
	}
	var parts struct {
		Config   json.RawMessage `json:"config"`
		Manifest json.RawMessage `json:"manifest"`
		Hooks    json.RawMessage `json:"hooks"`
	}
	if err := json.NewDecoder(io.LimitReader(unpacked, maxExpansion)).Decode(&parts); err != nil {
		return hits
	}
	release.value = slices.Concat(parts.Config, parts.Manifest, parts.Hooks)
	shapes := slices.DeleteFunc(f.search("", release), func(h Hit) bool { return !byShape(h) })
	return append(slices.DeleteFunc(hits, byShape), shapes...)
}
