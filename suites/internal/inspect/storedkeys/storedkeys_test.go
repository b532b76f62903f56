package storedkeys

import (
	"bytes"
	"compress/gzip"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/record/leak"
)

func release(content string) *corev1.Secret {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write([]byte(content))
	_ = w.Close()
	return &corev1.Secret{Type: helmRelease, Data: map[string][]byte{"release": base64.StdEncoding.AppendEncode(nil, packed.Bytes())}}
}

func TestFind(t *testing.T) {
	known, unknown := sha512.Sum512([]byte("known")), sha512.Sum512([]byte("unknown"))
	encode := base64.StdEncoding.EncodeToString
	key, other := encode(known[:33]), encode(unknown[:33])
	finder, err := NewFinder(leak.Needle{Name: "key 1", Value: known[:33], Kind: leak.UnsealKey})
	if err != nil {
		t.Fatal(err)
	}
	manifest := func(format string, args ...any) runtime.Object {
		var object unstructured.Unstructured
		if err := yaml.Unmarshal(fmt.Appendf(nil, format, args...), &object); err != nil {
			t.Fatal(err)
		}
		return &object
	}
	for name, c := range map[string]struct {
		object     runtime.Object
		want, path string
	}{
		"data of a Secret": {
			manifest("{apiVersion: v1, kind: Secret, data: {vault-unseal-0: %q}}", encode([]byte(other))),
			"[an unseal key in key vault-unseal-0]", "data vault-unseal-0",
		},
		"stringData": {
			manifest("{apiVersion: v1, kind: Secret, stringData: {out: 'Recovery Key 1: %s'}}", other),
			"[the recovery keys from `vault operator init` in key out]", "stringData out",
		},
		"a known key under any name": {
			manifest("{apiVersion: v1, kind: ConfigMap, data: {a: %x}}", known[:33]), "[an unseal key of this Vault in key a]", "data a",
		},
		"a part of a known key": {
			manifest("{apiVersion: v1, kind: ConfigMap, data: {a: %q}}", key[:30]), "[a part of an unseal key of this Vault in key a]", "data a",
		},
		"a variable of a CronJob": {
			manifest("{apiVersion: batch/v1, kind: CronJob, spec: {jobTemplate: {spec: {template: {spec: {containers: [{name: c, env: [{name: UNSEAL_KEY, value: %q}]}]}}}}}}", other),
			"[an unseal key in env UNSEAL_KEY of container c]", "spec jobTemplate spec template spec containers c env UNSEAL_KEY",
		},
		"a hook of a pod": {
			manifest("{apiVersion: v1, kind: Pod, spec: {containers: [{name: c, lifecycle: {postStart: {exec: {command: [vault, operator, unseal, %q]}}}}]}}", other),
			"[an unseal key in the commands of container c]", "spec containers c",
		},
		"an annotation of a custom resource": {
			manifest("{apiVersion: a.example/v1, kind: A, metadata: {annotations: {note: %q}}}", key), "[an unseal key of this Vault in annotation note]", "metadata annotations note",
		},
		"the values of a Helm release": {release(`{"config":{"unsealKeys":["` + other + `"]}}`), "[an unseal key in key release]", "data release"},
		"a known key in a Helm release": {
			release(`{"manifest":"data:\n  a: ` + encode([]byte(key)) + `\n"}`), "[an unseal key of this Vault in key release]", "data release",
		},
		"an example in a chart's README": {release(`{"chart":{"files":[{"data":"` + encode([]byte("Unseal Key 1: "+other+"\n")) + `"}]},"manifest":""}`), "[]", ""},
		"too much compressed data":       {release(strings.Repeat(" ", maxExpansion+1)), "[data that was not searched in key release]", "data release"},
	} {
		hits := finder.Find(c.object)
		if got := fmt.Sprint(hits); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		} else if len(hits) > 0 && strings.Join(hits[0].Path, " ") != c.path {
			t.Errorf("%s: got path %v, want %s", name, hits[0].Path, c.path)
		}
	}
}

func BenchmarkHelmRelease(b *testing.B) {
	template := base64.StdEncoding.EncodeToString([]byte(strings.Repeat("securityContext:\n  runAsNonRoot: {{ .Values.nonRoot }}\n", 100)))
	content := `{"chart":{"templates":[` + strings.Repeat(`{"data":"`+template+`"},`, 100) + `{}]}}`
	secret := release(content)
	finder, err := NewFinder()
	if err != nil {
		b.Fatal(err)
	}
	b.SetBytes(int64(len(content)))
	for b.Loop() {
		finder.Find(secret)
	}
}
