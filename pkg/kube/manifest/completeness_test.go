package manifest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

const (
	account     = "apiVersion: v1\nkind: ServiceAccount\nmetadata:\n  name: app\n"
	accountJSON = `{"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "app"}}`
)

func listOf(item string) string {
	return "apiVersion: v1\nitems:\n- " + strings.ReplaceAll(strings.TrimSpace(item), "\n", "\n  ") + "\nkind: List\n"
}

func TestEveryObjectIsRead(t *testing.T) {
	for name, text := range map[string]string{
		"BOM after ---":           server + "---\n\ufeff" + account,
		"BOM before ---":          server + "\ufeff---\r\n" + account,
		"two UTF-16 files":        utf16LE(server) + utf16LE("---\n"+account),
		"BOM between JSON values": "\ufeff" + serverJSON + "\n\ufeff" + accountJSON,
		"empty documents":         "{}\n---\n" + server + "---\n[]\n---\nnull\n---\n~\n...\n---\n" + account + "---\n{}\n",
		"empty JSON values":       "{} " + serverJSON + " null [null, {}, " + accountJSON + "]",
		"empty items":             server + "---\n" + strings.Replace(listOf(account), "items:\n", "items:\n-\n- {}\n", 1),
		"list in a list":          server + "---\n" + listOf(listOf(account)),
		"identical keys":          server + "---\napiVersion: v1\n" + account + "  name: app\n",
	} {
		set, err := Parse("a.yaml", []byte(text))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := fmt.Sprint(set.Objects); got != "[StatefulSet vault ServiceAccount app]" || len(set.Duplicates("")) > 0 {
			t.Errorf("%s: read %s with the duplicates %v", name, got, set.Duplicates(""))
		}
	}
}

func TestInputThatCannotBeReadCompletelyIsRejected(t *testing.T) {
	const release = "NAME: vault\nLAST DEPLOYED: today\nSTATUS: deployed\nMANIFEST:\n---\n"
	for name, c := range map[string]struct{ text, want string }{
		"two documents":       {account + server, `a.yaml:5: the top-level key "apiVersion" is repeated from line 1: put a --- line`},
		"two of one kind":     {account + strings.Replace(account, "app", "web", 1), `"metadata" is repeated`},
		"two lists":           {listOf(account) + listOf(server), `"items" is repeated`},
		"two in a list item":  {listOf(account + server), "is repeated"},
		"two in JSON":         {`{"kind": "List", "apiVersion": "v1", "items": [` + accountJSON + `], "items": []}`, `"items" is repeated`},
		"items of an object":  {account + "items: [" + accountJSON + "]\n", "its kind is not List"},
		"helm install":        {release + server + "\nNOTES:\nRun this:\n\n  $ helm status\n", "a.yaml:2: this is Helm's description of a release"},
		"helm upgrade":        {"Release \"vault\" has been upgraded. Happy Helming!\n" + release + server, "helm get manifest"},
		"helm get all":        {"NAME: vault\nCOMPUTED VALUES:\nreplicas: 3\n---\n" + server, "helm get manifest"},
		"only the notes":      {server + "NOTES:\n  Thank you\n", "helm get manifest"},
		"release as JSON":     {`{"name": "vault", "info": {}, "manifest": "kind: Service"}`, "helm get manifest"},
		"Helm 3 with --debug": {"install.go:1: [debug] CHART PATH: vault\n\n---\n" + server, "a.yaml:1: this line is a log message, not a manifest: run helm template without --debug"},
		"Helm 4 with --debug": {"level=DEBUG msg=\"Chart path\" path=vault\n---\n" + server, "without --debug"},
		"a warning":           {"WARNING: This chart is deprecated\n---\n" + server, "2>&1"},
		"dependency update":   {"Saving 1 charts\nDeleting outdated charts\n---\n" + server, "helm dependency build"},
		"--output-dir":        {"wrote out/vault/templates/a.yaml\n", "pass that directory"},
		"a partial rendering": {server + "Error: the rest is missing\n", "a.yaml:16: the input contains an error message"},
	} {
		dir := t.TempDir()
		t.Chdir(dir)
		if err := os.WriteFile("a.yaml", []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{"a.yaml", "."} {
			if _, err := Read(nil, path); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
				t.Errorf("%s, as %s: got %v, want one line with %q", name, path, err, c.want)
			}
		}
	}
}

func TestDuplicates(t *testing.T) {
	const class = "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: a, namespace: %s}}\n"
	for name, c := range map[string]struct{ text, want string }{
		"object":            {account + "---\n" + account + "secrets: []\n", "6: ServiceAccount app is defined twice, so the one at a.yaml:1 is ignored"},
		"default namespace": {account + "---\n" + account + "  namespace: vault\n", "6: ServiceAccount vault/app is defined twice"},
		"cluster scope":     {fmt.Sprintf(class+"---\n"+class, "a", "b"), "3: StorageClass b/a is defined twice"},
		"key":               {account + "  labels:\n    a: hunter2\n    a: hunter3\n", `7: ServiceAccount app has the key "a" twice, so the one on line 6 is ignored`},
		"key and merge":     {account + "  labels: {<<: {b: b, c: c}, a: x, a: z}\n", `5: ServiceAccount app has the key "a" twice`},
		"key in JSON":       {strings.Replace(accountJSON, `"name"`, `"name": "web", "name"`, 1), `1: ServiceAccount app has the key "name" twice`},
		"other namespace":   {account + "---\n" + account + "  namespace: other\n", ""},
		"identical object":  {account + "---\n" + account, ""},
		"merged key":        {account + "  labels: {<<: {a: x}, a: z}\n", ""},
	} {
		set, err := Parse("a.yaml", []byte(c.text))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var got string
		for _, d := range set.Duplicates("vault") {
			got += fmt.Sprintf("%d: %s", d.Line, d.Message)
		}
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") || strings.Contains(got, "hunter") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestDirectoryListsWhatItDoesNotRead(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(
		os.WriteFile(filepath.Join(dir, "vault.yaml"), []byte(server), 0o600),
		os.WriteFile(filepath.Join(dir, "kustomization.yaml"), []byte("resources: [vault.yaml, ../base]"), 0o600),
		os.Symlink(t.TempDir(), filepath.Join(dir, "policies")),
	); err != nil {
		t.Fatal(err)
	}
	set, err := Read(nil, dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"kustomization.yaml lists resources that are not in its directory", "policies is a symbolic link"} {
		if !slices.ContainsFunc(set.Skipped, func(s string) bool { return strings.Contains(s, want) }) {
			t.Errorf("%q is not in %q", want, set.Skipped)
		}
	}
}

func TestEveryFormOfEntryCountsTowardTheLimit(t *testing.T) {
	for _, text := range []string{strings.Repeat("a: b\r", maxEntries+1), strings.Repeat("? ", maxEntries+1), strings.Repeat("a: b\u2028", maxEntries+1)} {
		if _, err := Parse("a.yaml", []byte(text)); !errors.Is(err, bounded.ErrTooLarge) {
			t.Errorf("%.10q: %v", text, err)
		}
	}
}

// The parser's nodes alone take more than 300 bytes for each field.
func TestObjectsDoNotKeepTheParsersNodes(t *testing.T) {
	const objects, fields, bytesPerField = 200, 100, 200
	object := "---\n" + account + "data:\n"
	for i := range fields {
		object += fmt.Sprintf("  field%d: value\n", i)
	}
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	before := heap()
	set, err := Parse("a.yaml", []byte(strings.Repeat(object, objects)))
	if kept := (heap() - before) / (objects * fields); err != nil || len(set.Objects) != objects || kept > bytesPerField {
		t.Errorf("each field takes %d bytes, want at most %d (%v)", kept, bytesPerField, err)
	}
	runtime.KeepAlive(set)
}
