// Package drilltest runs an S3 server for the tests of the drill.
package drilltest

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/child"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// The server's only bucket, and its credentials.
const Bucket, AccessKey, SecretKey = "backups", "id", "secret"

// StartSeaweedFS runs the program on the loopback address until the test ends.
func StartSeaweedFS(t *testing.T, program string) *minio.Client {
	dir, port := t.TempDir(), testprogram.Port(t)
	identities := testutil.WriteFile(t, filepath.Join(dir, "s3.json"), fmt.Sprintf(
		`{"identities": [{"name": "test", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Admin"]}]}`,
		AccessKey, SecretKey))
	args := []string{
		"server", "-ip=127.0.0.1", "-master.telemetry=false", "-dir=" + dir, "-master.volumeSizeLimitMB=16", "-volume.minFreeSpace=0",
		"-s3", "-s3.config=" + identities, "-s3.port.iceberg=0", fmt.Sprint("-s3.port=", port),
	}
	for name := range strings.FieldsSeq("s3.port.grpc master.port master.port.grpc volume.port volume.port.grpc filer.port filer.port.grpc") {
		args = append(args, fmt.Sprintf("-%s=%d", name, testprogram.Port(t)))
	}
	command := exec.Command(program, args...)
	command.Dir = dir
	server, err := child.Start(command, filepath.Join(dir, "log"))
	testutil.Must(t, err)
	t.Cleanup(func() {
		testutil.Must(t, server.Kill())
		if t.Failed() {
			t.Log(child.Tail(filepath.Join(dir, "log"), 4000))
		}
	})
	client, err := minio.New(fmt.Sprint("127.0.0.1:", port), &minio.Options{Creds: credentials.NewStaticV4(AccessKey, SecretKey, ""), MaxRetries: 1})
	testutil.Must(t, err)
	NewWithT(t).Eventually(client.MakeBucket, "3m", "250ms").WithArguments(t.Context(), Bucket, minio.MakeBucketOptions{}).Should(Succeed())
	return client
}
