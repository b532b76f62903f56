package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/hosts"
)

const (
	// maxAloneRounds lets an active Vault run for about five seconds without its sidecar.
	maxAloneRounds = 3
	// transferTime is how long Vault takes to transfer leadership after SIGTERM.
	transferTime = time.Second
)

var joinAddress = regexp.MustCompile(`(?m)^ *leader_api_addr *= *"([^"]+)"`)

// yieldWithoutSidecar stops an active Vault whose sidecar is down, because the pod is then not in the Service for as long
// as the restart backoff lasts. Vault cannot be unsealed again without the sidecar, so all pods must be unsealed.
func (w *watcher) yieldWithoutSidecar(ctx context.Context, process control.Process) error {
	w.aloneRounds++
	if process.ActiveSince.IsZero() || w.sidecarPort() != closed {
		w.aloneRounds = 0
	}
	if w.aloneRounds < maxAloneRounds || !w.allUnsealed(ctx) {
		return nil
	}
	w.logf("the sidecar is not running, so Vault stops and another pod takes over")
	_, err := w.control.SetRole(false)
	err = errors.Join(err, w.signal(unix.SIGTERM))
	time.Sleep(transferTime)
	// Vault would block its clients while it waits for the registrar.
	return errors.Join(err, w.signal(unix.SIGQUIT))
}

func (c container) allUnsealed(ctx context.Context) bool {
	addresses := strings.Fields(c.getenv("VAULT_PODS"))
	if len(addresses) == 0 {
		for _, match := range joinAddress.FindAllStringSubmatch(c.read(configFile), -1) {
			addresses = append(addresses, match[1])
		}
	}
	for _, address := range addresses {
		status := c.status(ctx, address)
		if status == nil || status.Sealed {
			return false
		}
	}
	return true
}

type sealStatus struct{ Initialized, Sealed bool }

// status returns nil if Vault does not respond. It uses Vault's own client, which keeps TLS out of this program.
func (c container) status(ctx context.Context, address string) (status *sealStatus) {
	command := exec.CommandContext(ctx, c.path(vaultProgram), "status", "-address="+address, "-format=json")
	command.Env = append(os.Environ(), "VAULT_CLIENT_TIMEOUT=2", "VAULT_MAX_RETRIES=0")
	output, _ := command.Output() // the command also fails for a sealed Vault
	_ = json.Unmarshal(output, &status)
	return status
}

// removeStaleHosts removes the sidecar's entries once it no longer touches the file, because they would override DNS
// with outdated addresses.
func (w *watcher) removeStaleHosts() error {
	file := w.path("/etc/hosts")
	info, err := os.Stat(file)
	if err != nil {
		return nil // without the file, no entry overrides DNS
	}
	stale := info.ModTime().Equal(w.hostsTouched)
	w.hostsTouched = info.ModTime()
	if !stale {
		return nil
	}
	removed, err := hosts.Abandon(file)
	if removed {
		w.logf("the sidecar is not running, so Vault resolves its peers through DNS")
	}
	return err
}
