package ops

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// second returns the time s seconds past noon.
func second(s int) time.Time { return noon.Add(time.Duration(s) * time.Second) }

func fileDevice(path, file string) device {
	return device{path: path, kind: "file", options: map[string]string{"file_path": file}}
}

func TestDevicesMustBeRedundant(t *testing.T) {
	audit, out := fileDevice("file-audit", "/vault/audit/audit.log"), fileDevice("file-stdout", "stdout")
	for name, c := range map[string]struct {
		devices []device
		want    string
	}{
		"a file and stdout":   {[]device{audit, out}, ""},
		"a file and a socket": {[]device{audit, {path: "socket", kind: "socket", options: map[string]string{"address": "10.0.0.1:90"}}}, ""},
		"none":                {nil, "sys/audit lists 0 audit devices"},
		"one":                 {[]device{audit}, "lists 1 audit devices with 1 distinct destinations that log every request (file-audit (file /vault/audit/audit.log)), expected at least 2"},
		"the same file twice": {[]device{audit, fileDevice("again", "/vault/audit/audit.log")}, "2 audit devices with 1 distinct destinations"},
		"one discards":        {[]device{audit, fileDevice("null", "discard")}, "2 audit devices with 1 distinct destinations"},
		"one is filtered":     {[]device{audit, {path: "kv", kind: "file", options: map[string]string{"file_path": "/kv.log", "filter": "mount_type == kv"}}}, "which logs only some requests"},
	} {
		err := match(t, c.devices, beRedundant())
		testutil.WantError(t, name, err, c.want)
	}
}

func TestRequestsSucceedWhileOneDeviceFails(t *testing.T) {
	op := func(at int, outcome history.Outcome) history.Op {
		return history.Op{Kind: history.Write, Call: second(at).UnixNano(), Return: second(at).UnixNano(), Outcome: outcome, Error: "500 internal error"}
	}
	l := &auditLoss{r: &conformance.Case{}, pod: "vault-0", lost: fileDevice("file-audit", "/audit.log"), others: []device{fileDevice("file-stdout", "stdout")}}
	for name, c := range map[string]struct {
		ops  []history.Op
		want string
	}{
		"all good":          {[]history.Op{op(1, history.OK), op(2, history.OK)}, ""},
		"one failed before": {[]history.Op{op(-1, history.Fail), op(2, history.OK)}, ""},
		"one failed":        {[]history.Op{op(1, history.OK), op(2, history.Fail)}, "while audit device file-audit (file /audit.log) of pod vault-0 was failing (other devices: 1): 1 of 2 operations failed, want none; one (write) sent at 12:00:02.000 ended with outcome fail after 0s: 500 internal error"},
		"one is unknown":    {[]history.Op{op(2, history.Unknown)}, "requests must succeed when only one device fails"},
		"no load":           {nil, "no test requests were sent"},
	} {
		err := match(t, c.ops, l.haveSucceededSince(noon))
		testutil.WantError(t, name, err, c.want)
	}
}

func TestUnauditedRequestMustBeRefused(t *testing.T) {
	if err := match(t, &api.ResponseError{StatusCode: http.StatusInternalServerError}, beRefusedBy("vault-0")); err != nil {
		t.Error(err)
	}
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"served":           {nil, "pod vault-0 served a request although no audit device could log it"},
		"forbidden":        {&api.ResponseError{StatusCode: http.StatusForbidden}, "expected status 500"},
		"unreachable":      {errors.New("connection refused"), "expected status 500"},
		"wrapped, a 500":   {fmt.Errorf("writing: %w", &api.ResponseError{StatusCode: http.StatusInternalServerError}), ""},
		"a pod that seals": {&api.ResponseError{StatusCode: http.StatusServiceUnavailable}, ""},
	} {
		err := match(t, c.err, beRefusedBy("vault-0"))
		testutil.WantError(t, name, err, c.want)
	}
}

// processes fakes the /proc of a container of the official chart, with the test process as the Vault server. The
// other PIDs do not exist.
func processes(t *testing.T) string {
	t.Helper()
	proc := t.TempDir()
	for id, p := range map[int]struct{ comm, line string }{
		1 << 23:     {"sh", "/bin/sh\x00-ec\x00docker-entrypoint.sh vault server -config=/tmp/storageconfig.hcl \x00"},
		1<<23 + 1:   {"vault", "vault\x00status\x00-tls-skip-verify\x00"},
		os.Getpid(): {"vault", "vault\x00server\x00-config=/tmp/storageconfig.hcl\x00"},
	} {
		dir := filepath.Join(proc, strconv.Itoa(id))
		for name, text := range map[string]string{"comm": p.comm + "\n", "cmdline": p.line} {
			if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
	}
	return proc
}

// script runs breakScript locally with a fake /proc.
func script(t *testing.T, file string, seconds int, in io.Reader, output io.Writer) error {
	t.Helper()
	// The timeout starts after the first input line, so it cannot expire while the test inspects the broken file.
	const gate = `read() { builtin read -r _; builtin read "$@"; }`
	text := gate + strings.ReplaceAll(breakScript, "/proc/", processes(t)+"/")
	run := exec.CommandContext(t.Context(), "bash", "-c", text, "sh", file, strconv.Itoa(seconds))
	var stderr bytes.Buffer
	run.Stdin, run.Stdout, run.Stderr = in, output, &stderr
	if err := run.Run(); err != nil {
		return fmt.Errorf("%w (%s)", err, stderr.String())
	}
	return nil
}

// openLikeVault opens and closes an audit file, and creates it if it is missing.
func openLikeVault(file string) error {
	opened, err := os.OpenFile(file, os.O_APPEND|os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return opened.Close()
}

func TestBreakScript(t *testing.T) {
	hangups := make(chan os.Signal, 9)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	file := filepath.Join(t.TempDir(), "audit.log")
	if err := os.WriteFile(file, []byte("record\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	expectIntact := func(when string) {
		t.Helper()
		if text, err := os.ReadFile(file); err != nil || string(text) != "record\n" {
			t.Errorf("%s: the file holds %q, error %v", when, text, err)
		}
	}
	reopened := func(when string) {
		t.Helper()
		select {
		case <-hangups:
		case <-time.After(testutil.TimeLeft(t)):
			t.Errorf("%s: no SIGHUP, so Vault would not reopen its files", when)
		}
	}
	start := func(seconds int) (*brokenFile, func()) {
		in, end := io.Pipe()
		b := &brokenFile{end: end}
		b.follow(func(output io.Writer) error { return script(t, file, seconds, in, output) })
		if err := b.await(t.Context(), "broken"); err != nil {
			t.Fatal(err)
		}
		if err := openLikeVault(file); err == nil {
			t.Fatal("the broken file can be opened")
		}
		reopened("when it was broken")
		if _, err := io.WriteString(end, "\n"); err != nil {
			t.Fatal(err)
		}
		return b, func() { in.Close() }
	}

	b, done := start(60)
	if err := b.heal(t.Context()); err != nil {
		t.Error(err)
	}
	if err := b.heal(t.Context()); err != nil {
		t.Errorf("healing twice: %v", err)
	}
	done()
	expectIntact("after healing")
	reopened("after healing")

	// The script restores the file when its timeout expires.
	b, done = start(1)
	if err := b.await(t.Context(), "healed"); err != nil {
		t.Error(err)
	}
	done()
	expectIntact("after the timeout")
	reopened("after the timeout")

	// The script does not overwrite a file left by an earlier run.
	if err := os.WriteFile(file+".vaultproof", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	b = &brokenFile{}
	b.follow(func(output io.Writer) error { return script(t, file, 1, strings.NewReader(""), output) })
	if err := b.await(t.Context(), "broken"); err == nil || !strings.Contains(err.Error(), "left over from an earlier run") {
		t.Errorf("with a leftover file: %v", err)
	}
	expectIntact("with a leftover file")
}

func TestAwaitGivesUp(t *testing.T) {
	b := &brokenFile{words: make(chan string)}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if err := b.await(ctx, "broken"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a silent script: %v", err)
	}
}

// breakOldFile breaks a file that contains "old". The channel receives the SIGHUP with which the script ends the fault.
func breakOldFile(t *testing.T) (string, *brokenFile, <-chan os.Signal) {
	t.Helper()
	g := NewWithT(t)
	hangups := make(chan os.Signal, 9)
	signal.Notify(hangups, syscall.SIGHUP)
	t.Cleanup(func() { signal.Stop(hangups) })
	file := filepath.Join(t.TempDir(), "audit.log")
	g.Expect(os.WriteFile(file, []byte("old"), 0o600)).To(Succeed())
	in, end := io.Pipe()
	b := &brokenFile{end: end}
	b.follow(func(output io.Writer) error { return script(t, file, 600, in, output) })
	g.Expect(b.await(t.Context(), "broken")).To(Succeed())
	<-hangups
	return file, b, hangups
}

// While a device fails, Vault tries to open its file for every request.
func TestBreakScriptRestoresTheFileUnderLoad(t *testing.T) {
	g := NewWithT(t)
	file, b, hangups := breakOldFile(t)
	go func() {
		for t.Context().Err() == nil {
			if err := openLikeVault(file); err == nil {
				return
			}
		}
	}()

	err := b.heal(t.Context())
	<-hangups
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(os.ReadFile(file)).To(BeEquivalentTo("old"))
}

// In the meantime, log rotation can replace the link with a new file.
func TestBreakScriptKeepsARotatedFile(t *testing.T) {
	g := NewWithT(t)
	file, b, hangups := breakOldFile(t)
	g.Expect(os.Remove(file)).To(Succeed())
	g.Expect(os.WriteFile(file, []byte("new"), 0o600)).To(Succeed())

	g.Expect(b.heal(t.Context())).To(MatchError(ContainSubstring("its earlier records stay in " + file + ".vaultproof")))
	<-hangups
	g.Expect(os.ReadFile(file)).To(BeEquivalentTo("new"))
	g.Expect(os.ReadFile(file + ".vaultproof")).To(BeEquivalentTo("old"))
}

// A device can write to a link such as /dev/stdout.
func TestBreakScriptMovesOnlyARegularFile(t *testing.T) {
	g, dir := NewWithT(t), t.TempDir()
	link := filepath.Join(dir, "stdout")
	g.Expect(os.WriteFile(filepath.Join(dir, "log"), nil, 0o600)).To(Succeed())
	g.Expect(os.Symlink("log", link)).To(Succeed())
	g.Expect(script(t, link, 1, strings.NewReader(""), io.Discard)).To(MatchError(ContainSubstring("not a regular file")))
	g.Expect(os.Readlink(link)).To(Equal("log"))
}
