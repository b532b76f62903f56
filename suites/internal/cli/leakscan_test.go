package cli

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/target/places"
)

func TestEvaluateScan(t *testing.T) {
	searched := leak.Place{Name: "container logs", Bytes: 7, Control: true}
	share := leak.Match{Place: "the log of vault/vault-0/vault", Needle: "unseal-share-0", Encoding: "hex"}
	unread := leak.Match{Place: "x", Encoding: "gzip expands to more than 1 bytes"}
	gone := leak.Place{Name: "Kubernetes objects", Unseen: "secrets: forbidden"}
	noDisks := leak.Place{Name: places.DisksPlace, Unseen: "access is not granted"}
	for name, c := range map[string]struct {
		report leak.Report
		err    error
		disks  bool
		code   int
		want   string
	}{
		"clean":                {leak.Report{Places: []leak.Place{searched}}, nil, true, 0, ""},
		"a leak":               {leak.Report{Places: []leak.Place{searched, gone}, Findings: []leak.Match{share, unread}}, nil, true, 1, "found (locations: 1)"},
		"a leak, no control":   {leak.Report{Places: []leak.Place{searched}, Findings: []leak.Match{share}}, places.ErrControl, true, 1, "found (locations: 1)"},
		"no control":           {leak.Report{Places: []leak.Place{searched}}, places.ErrControl, true, 2, "did not find its positive control"},
		"a place not searched": {leak.Report{Places: []leak.Place{searched, gone}}, nil, true, 2, "Kubernetes objects: secrets: forbidden"},
		"a part not read":      {leak.Report{Places: []leak.Place{searched}, Findings: []leak.Match{unread}}, nil, true, 2, "could not be read completely (items: 1)"},
		"disks wanted":         {leak.Report{Places: []leak.Place{searched, noDisks}}, nil, true, 2, "access is not granted"},
		"disks left out":       {leak.Report{Places: []leak.Place{searched, noDisks}}, nil, false, 0, ""},
		"nothing":              {leak.Report{}, nil, true, 2, "no data to search"},
	} {
		err := evaluateScan(c.report, c.err, c.disks)
		if ExitCode(err) != c.code || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: exit code %d, %v; want %d with %q", name, ExitCode(err), err, c.code, c.want)
		}
	}
	if ExitCode(errors.New("any other")) != 1 {
		t.Error("another command that fails does not exit 1")
	}
}

func TestScanIsPrinted(t *testing.T) {
	var out bytes.Buffer
	share := leak.Match{Place: "the log of vault/vault-0/vault", Needle: "unseal-share-0", Encoding: "hex", Within: "gzip", Offset: 5}
	err := printScan(&out, leak.Report{Needles: 8, Findings: []leak.Match{share, share, {Place: "y", Encoding: "zip nests too deep"}}, Places: []leak.Place{
		{Name: "container logs", Bytes: 2_500_000, Control: true}, {Name: "disks of the nodes", Unseen: "access is not granted"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"container logs      2.5  found           completely\n", "disks of the nodes  0.0  none            incomplete: access is not granted\n",
		"FOUND unseal-share-0 (hex) in gzip at byte 5 of the log of vault/vault-0/vault\n", "NOT READ zip nests too deep", "8 secrets in all encodings: 2.5 MB",
	} {
		if strings.Count(out.String(), want) != 1 {
			t.Errorf("want %q once in:\n%s", want, out.String())
		}
	}
}

func TestInvalidLeakscanArguments(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for want, args := range map[string][]string{
		"run `vaultproof up`":     {"leakscan"},
		"unknown flag --nonsense": {"--nonsense", "leakscan"},
		"accepts only flags":      {"leakscan", "twice"},
		"/nowhere cannot be used": {"--kubeconfig", "/nowhere", "leakscan"},
	} {
		var out, log bytes.Buffer
		err := Run(t.Context(), args, &out, &log)
		if ExitCode(err) != 2 || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: exit code %d, %v; want 2 with %q", args, ExitCode(err), err, want)
		}
	}
}

// The key store logs the name in every request, so a request that uses a token as the name leaks it.
func TestTheAccessLogIsSearched(t *testing.T) {
	custody := secretmanagertest.Start(t)
	const token = "hvs-CAESIGm0TqbZxNvKd2rH7wYfLs"
	_, _ = custody.Client(custody.Config("vault", "vault")).Read(t.Context(), token) // refused, and logged
	scanner, err := leak.New(leak.Needle{Name: "root-token", Value: []byte(token)})
	if err != nil {
		t.Fatal(err)
	}
	var found []leak.Match
	err = accessLog(custody.Admin).Each(t.Context(), func(_ string, content io.Reader) error {
		found, err = scanner.Scan(content)
		return err
	})
	if err != nil || len(found) == 0 {
		t.Errorf("found %v (%v), want the token in the key store's access log", found, err)
	}
}
