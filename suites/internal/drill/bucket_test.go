package drill

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	. "github.com/onsi/gomega"
	"google.golang.org/api/storage/v1"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/suites/internal/drill/drilltest"
)

// withoutCloudSettings hides this machine's endpoints and credentials from a test.
func withoutCloudSettings(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	for name := range strings.FieldsSeq(`AWS_REGION AWS_DEFAULT_REGION AWS_ENDPOINT_URL AWS_ENDPOINT_URL_S3 AWS_PROFILE
		AWS_ACCESS_KEY_ID AWS_ACCESS_KEY AWS_SECRET_ACCESS_KEY AWS_SECRET_KEY AWS_SESSION_TOKEN AWS_CONFIG_FILE
		AWS_SHARED_CREDENTIALS_FILE STORAGE_EMULATOR_HOST GOOGLE_APPLICATION_CREDENTIALS GCE_METADATA_HOST
		AWS_WEB_IDENTITY_TOKEN_FILE AWS_ROLE_ARN AWS_ENDPOINT_URL_STS AWS_CONTAINER_CREDENTIALS_FULL_URI
		AWS_CONTAINER_CREDENTIALS_RELATIVE_URI AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE GOOGLE_AUTH_TRUST_BOUNDARY_ENABLED`) {
		t.Setenv(name, "")
	}
}

// startCloudStorage serves empty objects in the bucket backups. The first is the oldest.
func startCloudStorage(t *testing.T, names ...string) { startCloudStorageWith(t, nil, names...) }

func startCloudStorageWith(t *testing.T, contents map[string][]byte, names ...string) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /storage/v1/b/backups/o/{name}", func(w http.ResponseWriter, r *http.Request) {
		if r.PathValue("name") == "denied" {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = w.Write(contents[r.PathValue("name")])
	})
	mux.HandleFunc("GET /storage/v1/b/backups/o", func(w http.ResponseWriter, r *http.Request) {
		var page storage.Objects
		for i, name := range names {
			if strings.HasPrefix(name, r.FormValue("prefix")) {
				page.Items = append(page.Items, &storage.Object{
					Name: name, Size: uint64(len(contents[name])), TimeCreated: time.Unix(int64(i), 0).Format(time.RFC3339),
				})
			}
		}
		_ = json.NewEncoder(w).Encode(page)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	withoutCloudSettings(t)
	t.Setenv("STORAGE_EMULATOR_HOST", server.URL)
}

// reasons returns the reason of each check that has not passed.
func reasons(r *report.Report) (all string) {
	for _, c := range r.Checks {
		all += c.Reason
	}
	return all
}

func TestTheNewestBackupIsSelected(t *testing.T) {
	startCloudStorage(t, "vault/z.snap", "vault/z.snap.1", "vault/2027/01/a 100%.snap", "vault/a.sha256", "vault/new/",
		"vault-staging/b.snap", "raw/1", "raw/2", "raw/2.sha256", "packed/1.snap.gz", "packed/2.snap.gz", "packed/2.snap.md5")
	for prefix, want := range map[string]string{
		"vault": "vault/2027/01/a 100%.snap", "vault/": "vault/2027/01/a 100%.snap", "vault/z.snap": "vault/z.snap",
		"vault-s": "vault-staging/b.snap", "": "vault-staging/b.snap", "raw": "raw/2", "packed": "packed/2.snap.gz",
	} {
		r := withoutCluster(t.Context(), t, "gs://backups/"+prefix)
		g := NewWithT(t)
		g.Expect(r.Drill.Backup).To(Equal("gs://backups/"+want), "prefix %q", prefix)
		g.Expect(reasons(r)).To(ContainSubstring("it is empty"))
	}
}

func TestTheNewestSnapshotIsSelectedByItsContent(t *testing.T) {
	sound := soundSnapshot(t)
	contents := map[string][]byte{"before-upgrade.snap": sound, "backup-08": sound, "backup-09": sound, "cut": sound[:2000],
		"backup.gpg": sound[1:], "new.snap.gpg": sound[1:], "new.snap.asc": sound[1:],
		"job-2847-x7k2p": sound, "day-Mon": sound, "a3f1-77": sound}
	for _, c := range []struct{ oldestFirst, want, passedOver string }{
		{"before-upgrade.snap backup-09", "backup-09", ""},
		{"before-upgrade.snap cut", "cut", ""},
		{"before-upgrade.snap backup-09 _SUCCESS", "backup-09", "_SUCCESS"},
		{"before-upgrade.snap backup.gpg", "before-upgrade.snap", "backup.gpg"},
		{"before-upgrade.snap new.snap.gpg new.snap.done", "new.snap.gpg", "new.snap.done"},
		{"before-upgrade.snap new.snap.asc", "new.snap.asc", ""},
		{"before-upgrade.snap empty.snap", "empty.snap", ""},
		{"backup-08 backup-09 backup-10", "backup-10", ""}, // the last run has left an empty object
		{"job-2847-x7k2p job-2848-qwrtz", "job-2848-qwrtz", ""},
		{"day-Mon day-Tue", "day-Tue", ""},
		{"a3f1-77 9bc2-ef", "9bc2-ef", ""},
		{"a3f1-77 _SUCCESS", "a3f1-77", "_SUCCESS"},
		{"backup-09 denied", "denied", ""},
		{"backup.gpg _SUCCESS", "backup.gpg", "_SUCCESS"},
	} {
		g := NewWithT(t)
		startCloudStorageWith(t, contents, strings.Fields(c.oldestFirst)...)
		r := withoutCluster(t.Context(), t, "gs://backups")
		g.Expect(r.Drill.Backup+reasons(r)).To(ContainSubstring("gs://backups/"+c.want), c.oldestFirst)
		if c.passedOver == "" {
			g.Expect(r.Remarks).To(BeEmpty(), c.oldestFirst)
		} else {
			g.Expect(r.Remarks).To(ConsistOf(ContainSubstring("gs://backups/"+c.passedOver+" was passed over")), c.oldestFirst)
		}
	}
}

func TestTheNameOfAnObjectStaysText(t *testing.T) {
	const name = "<i id=\"odd\">x</i> [a](b)\x1b\n# heading.snap"
	startCloudStorage(t, name)
	artifacts := t.TempDir()
	must(t, report.WriteUpgrade(artifacts, withoutCluster(t.Context(), t, "gs://backups"), ""))
	page, err := os.ReadFile(filepath.Join(artifacts, report.LatestDrill, report.MarkdownFile))
	must(t, err)
	g := NewWithT(t)
	g.Expect(string(page)).To(ContainSubstring("heading.snap"))
	g.Expect(string(page)).NotTo(MatchRegexp(`<i|\[a\]\(|\x1b|\n# heading`))
}

func TestAMissingSnapshotIsNotReplacedByASimilarOne(t *testing.T) {
	startCloudStorage(t, "nightly.snap.bak")
	NewWithT(t).Expect(reasons(withoutCluster(t.Context(), t, "gs://backups/nightly.snap"))).To(ContainSubstring("none exists"))
}

func TestNoServerIsContactedUnlessTheUserNamesIt(t *testing.T) {
	withoutCloudSettings(t)
	g := NewWithT(t)
	g.Expect(hasGoogleCredentials()).To(BeFalse())
	g.Expect(listS3(t.Context(), location{}, nil)).To(MatchError(ContainSubstring("set $AWS_REGION")))
	g.Expect(amazonRegion.MatchString("auto")).To(BeFalse())
	g.Expect(amazonRegion.MatchString("us-gov-west-1")).To(BeTrue())
	for _, invalid := range []string{"https://example.test/a.snap", "s3://", "s3://id:secret@backups/a", "s3://localhost:9000/backups"} {
		g.Expect(CheckBackup(invalid)).To(MatchError(And(ContainSubstring("s3://BUCKET/PREFIX"), Not(ContainSubstring("secret")))))
	}
}

// startS3 runs SeaweedFS on the loopback address, and sets the variables that select it.
func startS3(t *testing.T) *minio.Client {
	program := testprogram.SeaweedFS(t)
	withoutCloudSettings(t)
	client := drilltest.StartSeaweedFS(t, program)
	t.Setenv("AWS_ENDPOINT_URL", client.EndpointURL().String())
	t.Setenv("AWS_ACCESS_KEY_ID", drilltest.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", drilltest.SecretKey)
	return client
}

func TestS3(t *testing.T) {
	g, client := NewWithT(t), startS3(t)
	// An archive that ends after its header shows how many bytes were downloaded.
	header := []byte("\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff")
	for _, name := range []string{"vault/1.snap", "vault/2027/2 b.snap", "vault/3.sha256", "vault-staging/4.snap"} {
		_, err := client.PutObject(t.Context(), "backups", name, bytes.NewReader(header), int64(len(header)), minio.PutObjectOptions{})
		must(t, err)
	}
	drillOf := func(backup string) *report.Report { return withoutCluster(t.Context(), t, backup) }
	newest := drillOf("s3://backups/vault")
	g.Expect(newest.Drill.Backup).To(Equal("s3://backups/vault/2027/2 b.snap"))
	g.Expect(reasons(newest)).To(ContainSubstring("truncated after 10 bytes"))

	none := drillOf("s3://backups/other")
	g.Expect(none.Verdict).To(Equal(report.NotCertified))
	g.Expect(reasons(none)).To(ContainSubstring("none exists"))

	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	denied := drillOf("s3://backups/vault")
	g.Expect(denied.Upgrade.Answer).To(Equal("cannot tell"))
	g.Expect(reasons(denied)).To(ContainSubstring("AWS_ACCESS_KEY_ID"))
}
