package places

import (
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// runLocally runs a script on this machine.
func runLocally(t *testing.T, script string, environment ...string) (string, error) {
	t.Helper()
	command := exec.CommandContext(t.Context(), "/bin/sh", "-c", script)
	command.Env = append(os.Environ(), environment...)
	out, err := command.Output()
	return string(out), err
}

func TestProcessesScript(t *testing.T) {
	mine := strings.NewReplacer("/proc/1/", "/proc/self/", "/proc/[0-9]*", "/proc/self").Replace(processesScript)
	out, err := runLocally(t, mine, "CONTROL="+token)
	if err != nil || !strings.Contains(out, "CONTROL="+token) || !strings.Contains(out, "->") {
		t.Errorf("got %.200q (%v), want the environment and open files", out, err)
	}
	// An unreadable environment must not be mistaken for an empty one.
	if _, err := runLocally(t, strings.ReplaceAll(mine, "/proc/self/environ", "/nowhere/environ")); err == nil {
		t.Error("an unreadable environment did not cause an error")
	}
}

func TestFilesScript(t *testing.T) {
	dir, programs := t.TempDir(), t.TempDir()
	for _, name := range []string{"cat", "head", "wc"} { // images on UBI have no find and no tar
		path, err := exec.LookPath(name)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(path, filepath.Join(programs, name)); err != nil {
			t.Fatal(err)
		}
	}
	write := func(name, text string, age time.Duration) string {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, time.Time{}, time.Now().Add(-age)); err != nil {
			t.Fatal(err)
		}
		return path
	}
	write("of the image", "old", 3*time.Hour)
	began := write("hostname", "vault-0", 2*time.Hour)
	mounts := write("mountinfo", "36 35 98:0 / "+dir+"/data rw,noatime - ext4 /dev/sda rw\n"+
		"37 35 98:0 / "+began+" rw - ext4 /dev/sda rw\n", 3*time.Hour)
	write("data/raft.db", "a volume of its own", time.Hour)
	mine := strings.NewReplacer("/etc/hostname", "'"+began+"'", "/proc/self/mountinfo", "'"+mounts+"'", `/dev/shm /tmp ""`, "'"+dir+"'").Replace(filesScript)
	run := func() map[string]string {
		t.Helper()
		out, err := runLocally(t, mine, "HOME="+dir+"/home/", "PATH="+programs)
		if err != nil {
			t.Fatal(err)
		}
		found := map[string]string{}
		if err := eachFile(strings.NewReader(out), "", func(name string, content io.Reader) error {
			text, err := io.ReadAll(content)
			if _, again := found[name]; again {
				t.Errorf("%s is there twice", name)
			}
			found[name] = string(text)
			return err
		}); err != nil {
			t.Errorf("%q: %v", out, err)
		}
		return found
	}
	if found := run(); len(found) > 0 {
		t.Errorf("nothing was written, but the script found %q", found)
	}
	want := map[string]string{
		write("home/.vault-token", token, time.Hour): token, write("a b/..c/d\n1 e", "5 f\x00\n", time.Hour): "5 f\x00\n", write("empty", "", time.Hour): "",
	}
	sameAge, now := write("same age", "early", 0), time.Now().Add(-2*time.Hour)
	want[sameAge] = "early"
	for _, path := range []string{began, sameAge} {
		if err := os.Chtimes(path, time.Time{}, now); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("/", filepath.Join(dir, "root")); err != nil {
		t.Fatal(err)
	}
	if found := run(); !maps.Equal(found, want) {
		t.Errorf("found %q, want what was written since the pod began: %q", found, want)
	}
}

// Output from another program is not parsed as a list of files.
func TestFilesThatCannotBeRead(t *testing.T) {
	for _, printed := range []string{"a message", "x /tmp/y\x00", "3"} {
		if err := eachFile(strings.NewReader(printed), "", func(string, io.Reader) error { return nil }); err == nil {
			t.Errorf("%q was taken for files", printed)
		}
	}
}

// A script failure is reported, whatever the reader's result.
func TestStream(t *testing.T) {
	broken := errors.New("exit code 1")
	for name, c := range map[string]struct {
		script error
		read   func(io.Reader) error
		want   string
	}{
		"read to its end":  {nil, func(r io.Reader) error { _, err := io.Copy(io.Discard, r); return err }, ""},
		"left early":       {nil, func(io.Reader) error { return nil }, ""},
		"a failed script":  {broken, func(r io.Reader) error { _, err := io.Copy(io.Discard, r); return err }, "inspecting container vault/vault-0/vault: exit code 1"},
		"a reader's error": {nil, func(io.Reader) error { return broken }, "exit code 1"},
	} {
		script := execFunc(func(_ context.Context, _ container, _ string, out io.Writer) error {
			_, err := out.Write(make([]byte, 8<<10))
			return errors.Join(err, c.script)
		})
		err := script.stream(t.Context(), container{"vault", "vault-0", "vault"}, filesScript, c.read)
		if (c.want == "") != (err == nil) || err != nil && err.Error() != c.want {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestVolumesScript(t *testing.T) {
	g, dir := gomega.NewWithT(t), t.TempDir()
	want := map[string]int{"data/init.json": 9, "data/a b/.keys": 5, "logs/sys/out": 7, "logs/audit.log": 256 << 10, "tmp/init": 3}
	files := map[string]int{"data/vault.db": 1, "data/core/_keyring": 1, "data/sys/_a": 1, "data/memory/key": 1, "secret/key": 1}
	maps.Copy(files, want)
	files["logs/audit.log"] *= 2
	for name, size := range files {
		testutil.WriteFile(t, filepath.Join(dir, name), strings.Repeat("x", size))
	}
	testutil.WriteFile(t, dir+"/mounts", strings.ReplaceAll(`overlay / overlay rw 0 0
proc /proc proc rw 0 0
/dev/sda DIR/data ext4 rw,noatime 0 0
/dev/sda DIR/logs ext4 rw 0 0
/dev/sda DIR/secret ext4 ro,noatime 0 0
tmpfs DIR/data/memory tmpfs rw 0 0
`, "DIR", dir))
	script := "set -- " + dir + `/tmp ""; ` + strings.Replace(volumesScript, "/proc/self/mounts", dir+"/mounts", 1)
	out, err := runLocally(t, script)
	testutil.Must(t, err)
	found := map[string]int{}
	testutil.Must(t, eachFile(strings.NewReader(out), "", func(name string, content io.Reader) error {
		text, err := io.ReadAll(content)
		found[strings.TrimPrefix(name, dir+"/")] += len(text)
		return err
	}))
	g.Expect(found).To(gomega.Equal(want))
	_, err = runLocally(t, strings.Replace(script, "left=500", "left=2", 1))
	g.Expect(err).To(gomega.HaveOccurred(), "an incomplete search must not look complete")
}
