package shape

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/vaultproof/vaultproof/fixtures/imitation"
)

// kmsModule is an emulator of AWS KMS.
const kmsModule = "github.com/nsmithuk/local-kms@v0.0.0-20260228092603-2a5e92d09ab6"

// kmsSeed is the emulator's seed file, with a new key.
func kmsSeed() string {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	return fmt.Sprintf(`Keys: {Symmetric: {Aes: [{Metadata: {KeyId: %q}, BackingKeys: ["%x"]}]}}`, imitation.KMSKeyID, key)
}

// BuildKMS compiles the key service of the AWSKMS unsealer, and returns the path of its image
// archive in dir.
func BuildKMS(ctx context.Context, dir string) (string, error) {
	install := exec.CommandContext(ctx, "go", "install", kmsModule)
	install.Env = append(os.Environ(), "GOBIN="+dir, "CGO_ENABLED=0")
	if output, err := install.CombinedOutput(); err != nil {
		return "", fmt.Errorf("compiling %s: %w\n%s", kmsModule, err, output)
	}
	program, err := os.ReadFile(filepath.Join(dir, "local-kms"))
	if err != nil {
		return "", err
	}
	var files bytes.Buffer
	w := tar.NewWriter(&files)
	if err := w.WriteHeader(&tar.Header{Name: "local-kms", Mode: 0o755, Size: int64(len(program))}); err != nil {
		return "", err
	}
	if _, err := w.Write(program); err != nil {
		return "", err
	}
	if err := w.Close(); err != nil {
		return "", err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(files.Bytes())), nil })
	if err != nil {
		return "", err
	}
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: runtime.GOARCH, RootFS: v1.RootFS{Type: "layers"}})
	if err != nil {
		return "", err
	}
	if image, err = mutate.AppendLayers(image, layer); err != nil {
		return "", err
	}
	archive := filepath.Join(dir, "local-kms.tar")
	return archive, tarball.WriteToFile(archive, name.MustParseReference(imitation.KMSImage), image)
}
