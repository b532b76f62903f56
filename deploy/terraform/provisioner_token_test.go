package terraform

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// secretVersions is a fake gcloud. VERSIONS has the state of each version, and LATEST the number that the alias returns.
const secretVersions = `number=${4/latest/$LATEST} states=(none $VERSIONS)
name=projects/1/secrets/vault-provisioner-token/versions/$number
case ${states[number]:-} in
enabled) echo "WARNING: impersonating" >&2; [[ $* == *--format* ]] && echo "$name" || printf %s "token-$number" ;;
disabled) echo "ERROR: FAILED_PRECONDITION: Secret Version [$name] is in DISABLED state." >&2; exit 1 ;;
denied) echo "ERROR: PERMISSION_DENIED" >&2; exit 1 ;;
*) echo "ERROR: NOT_FOUND: Secret Version [$name] not found." >&2; exit 1 ;;
esac`

func TestProvisionerTokenIsReadByVersionNumber(t *testing.T) {
	dir, bash := t.TempDir(), testprogram.System(t, "bash")
	if err := os.WriteFile(filepath.Join(dir, "gcloud"), []byte("#!"+bash+"\n"+secretVersions), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"cat", "mktemp", "rm"} {
		if err := os.Symlink(testprogram.System(t, name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]struct{ versions, latest, token, failure string }{
		"a current alias":             {versions: "denied enabled", latest: "2", token: "token-2"},
		"a stale alias":               {versions: "enabled enabled", latest: "1", token: "token-2"},
		"a stale, disabled alias":     {versions: "denied disabled disabled enabled", latest: "2", token: "token-4"},
		"no version":                  {latest: "1", failure: "has no current token"},
		"an unreadable newer version": {versions: "enabled denied", latest: "1", failure: "PERMISSION_DENIED"},
	} {
		cmd := exec.CommandContext(t.Context(), bash, "provisioner-token")
		cmd.Env = []string{"PATH=" + dir, "TMPDIR=" + dir, "VERSIONS=" + c.versions, "LATEST=" + c.latest}
		out, err := cmd.CombinedOutput()
		if c.failure == "" && (err != nil || string(out) != c.token) {
			t.Errorf("%s: printed %q (error %v), want %q", name, out, err, c.token)
		}
		if c.failure != "" && (err == nil || !strings.Contains(string(out), c.failure)) {
			t.Errorf("%s: printed %q (error %v), want a failure with %q", name, out, err, c.failure)
		}
	}
}
