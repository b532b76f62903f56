package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"cloud.google.com/go/compute/metadata"

	"github.com/vaultproof/vaultproof/bootstrap/internal/catchup"
	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/sidecar"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// Keys and tokens leave copies in gRPC, TLS and JSON buffers that cannot be wiped and remain until the memory is reused.
// Once the secrets are no longer needed, the process therefore sheds its memory by re-executing its own binary. The
// container keeps running, and the state for the next process, which contains no secrets, is passed in the environment.

// resumeEnv is the environment variable with the resumeState, as JSON.
const resumeEnv = "BOOTSTRAP_RESUME"

// resumeState is the state passed to the re-executed process.
// It holds no secret.
type resumeState struct {
	Sidecar sidecar.Resume `json:"sidecar"`
	Board   status.Past    `json:"board"`
	// CatchUp keeps a pod that is ready from having to prove that again.
	CatchUp catchup.Progress `json:"catchUp"`
	// Snapshots preserves the backoff. An immediate retry would use a secret and cause another re-exec, in a loop.
	Snapshots snapshot.Progress `json:"snapshots,omitzero"`
	// LastWordDue makes the next process wait for Vault's announcement that it is sealed, even if it is stopped
	// immediately. Vault would otherwise retry the announcement until it is killed.
	LastWordDue bool `json:"lastWordDue,omitempty"`
}

// errShed ends the run so that the process can re-execute itself.
var errShed = errors.New("the sidecar is re-executing to clear its memory")

// secretAge tracks when a secret was last used, to decide when to re-execute.
type secretAge struct {
	after time.Duration // idle time before a re-exec; 0 disables it
	used  atomic.Int64  // when a secret was last used, in Unix nanoseconds; 0: not at all
}

// touch notes that a secret is in memory now.
func (s *secretAge) touch() { s.used.Store(time.Now().UnixNano()) }

// due reports whether to re-execute now: secrets were used but are no longer needed, and Vault is serving.
func (s *secretAge) due(t machine.Turn, now time.Time) bool {
	used := s.used.Load()
	return s.after > 0 && used != 0 && now.Sub(time.Unix(0, used)) >= s.after &&
		t.Decision.State == machine.Serving && !t.Facts.KeysInHand
}

// resumed reads what the process before this one left; again reports whether there was one.
func resumed(env func(string) (string, bool)) (past resumeState, again bool, err error) {
	raw, ok := env(resumeEnv)
	if !ok {
		return resumeState{}, false, nil
	}
	if err := json.Unmarshal([]byte(raw), &past); err != nil {
		return resumeState{}, true, fmt.Errorf("reading %s, which only the sidecar itself should set: %w", resumeEnv, err)
	}
	return past, true, nil
}

// storeResume passes s to the next process in the environment.
func storeResume(s resumeState) error {
	raw, err := json.Marshal(s)
	if err == nil {
		err = os.Setenv(resumeEnv, string(raw))
	}
	if err != nil {
		return fmt.Errorf("passing state to the re-executed sidecar: %w", err)
	}
	return nil
}

// runAndShed runs the sidecar. If a re-exec fails, it continues in this process, because the pod must stay ready.
func runAndShed(ctx context.Context, args []string) error {
	log := slog.New(slog.NewJSONHandler(os.Stdout, nil))
	for {
		err := run(ctx, args, os.Stdout)
		if !errors.Is(err, errShed) {
			return err
		}
		if ctx.Err() != nil {
			return nil // shutting down
		}
		log.Info("secrets are no longer needed; re-executing to clear them from memory")
		err = shed()
		log.Error("cannot re-execute, so secrets stay in memory until the next attempt", "error", err.Error())
	}
}

// shed re-executes the sidecar in place. It returns only on failure.
func shed() error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("finding the sidecar's own binary: %w", err)
	}
	return syscall.Exec(self, os.Args, os.Environ())
}

// rememberMetadataServer saves the next process from detecting Google's metadata server. That would fail while the server
// restarts, and the sidecar cannot start without credentials. Call it only after connecting to Google.
func rememberMetadataServer() error {
	const variable, defaultAddress = "GCE_METADATA_HOST", "169.254.169.254"
	usesFile := os.Getenv("GOOGLE_APPLICATION_CREDENTIALS") != ""
	if usesFile || os.Getenv(variable) != "" || !metadata.OnGCE() { // the library has cached that result
		return nil
	}
	return os.Setenv(variable, defaultAddress)
}
