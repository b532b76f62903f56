package cli

import (
	"encoding/base64"
	"os"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/imitation"
)

// The command has copies of its flags, so that it can hide some.
func TestGateReadsTheFlagsOfTheRehearsal(t *testing.T) {
	isolate(t)
	for flag, want := range map[string]string{"--test-command=": "--test-command is empty", "--from-snapshot=.": "is a directory"} {
		_, _, err := execute(t, "gate", "--context=none", "--to=2.0.4", "--artifacts", t.TempDir(), flag)
		NewWithT(t).Expect(err).To(MatchError(ContainSubstring(want)))
	}
}

func TestDrillWithoutACluster(t *testing.T) {
	isolate(t)
	t.Chdir(t.TempDir())
	for name, unsealer := range map[string]imitation.Unsealer{"shamir.yaml": imitation.Manual, "kms.yaml": imitation.AWSKMS} {
		shape := imitation.Shape{Name: "a", Image: images.PortableVaultRef, Replicas: 1, Storage: imitation.Raft, Unsealer: unsealer}
		text, err := shape.Manifests()
		NewWithT(t).Expect(err).NotTo(HaveOccurred())
		writeFile(t, ".", name, string(text))
	}
	writeFile(t, ".", "empty.snap", "")
	writeFile(t, ".", "keys", base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k", 33))))
	for args, want := range map[string]string{
		"":                                     "drill requires --context NAME",
		"a b":                                  "restores one backup, got 2",
		"missing.snap":                         "missing.snap: no such file",
		".":                                    "is a directory",
		"ftp://a/b":                            "s3://BUCKET/PREFIX",
		"empty.snap --keys-file missing":       "cannot read --keys-file",
		"empty.snap --timeout 1s":              "invalid --timeout",
		"--manifests shamir.yaml":              "the backup is missing",
		"- --manifests -":                      "only one of the backup and --manifests",
		"empty.snap --manifests shamir.yaml":   "requires --keys-file",
		"empty.snap --manifests kms.yaml":      "the drill needs the cluster",
		"empty.snap --manifests a --context b": "--manifests runs only on vaultproof's kind cluster",
	} {
		t.Run(args, func(t *testing.T) {
			g := NewWithT(t)
			_, _, err := execute(t, strings.Fields("drill "+args)...)
			g.Expect(err).To(MatchError(ContainSubstring(want)))
			g.Expect(ExitCode(err)).To(Equal(exitUsage))
		})
	}

	g := NewWithT(t)
	out, _, err := execute(t, strings.Fields("drill empty.snap --manifests shamir.yaml --keys-file keys --junit junit.xml")...)
	g.Expect(ExitCode(err)).To(Equal(exitFailed))
	g.Expect(out).To(And(ContainSubstring(": NO"), ContainSubstring("it is empty")))
	g.Expect(os.ReadFile("artifacts/latest-drill/report.html")).To(ContainSubstring("it is empty"))
	g.Expect(os.ReadFile("junit.xml")).To(ContainSubstring("it is empty"))
}
