package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/mounted"
	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// syncEvery is shorter than the supervisor's interval, so that a new CA usually arrives before Vault's new certificate.
const syncEvery = time.Second

// mountedFiles keeps the copies that the sidecar reads, and reports the bad files of both containers.
type mountedFiles struct {
	keeper  mounted.Keeper
	control control.Dir
	board   *status.Board
	log     *slog.Logger
	// reported is the current warning.
	reported string
}

func (c *config) mountedFiles(board *status.Board, log *slog.Logger) *mountedFiles {
	source := c.LastGood.Source
	account := filepath.Dir(source(c.kubeTokenFile))
	inputs := []mounted.Input{
		mounted.Certificate(source(c.tlsCert), source(c.tlsKey), source(c.VaultCA), c.VaultServerName),
		mounted.CA(source(c.publishedCA)),
		mounted.Token(source(c.kubeTokenFile)),
		mounted.CA(filepath.Join(account, "ca.crt")),
		mounted.Namespace(filepath.Join(account, "namespace")),
	}
	if c.Endpoint != "" { // Google's own endpoint needs neither file
		inputs = append(inputs, mounted.CA(source(c.CA)), mounted.Token(source(c.TokenFile)))
	}
	if c.policyDir != "" {
		for _, name := range policies.Names {
			inputs = append(inputs, mounted.Policy(filepath.Join(source(c.policyDir), name+".hcl")))
		}
	}
	return &mountedFiles{
		keeper: mounted.Keeper{Dir: c.LastGood, Inputs: inputs}, control: c.control, board: board, log: log.With("pod", c.pod),
	}
}

// watch syncs until ctx is done.
func (m *mountedFiles) watch(ctx context.Context) {
	for delay.Sleep(ctx, syncEvery); ctx.Err() == nil; delay.Sleep(ctx, syncEvery) {
		m.sync()
	}
}

func (m *mountedFiles) sync() {
	err := m.keeper.Sync()
	ofVault := m.control.State().Process.StartError
	if ofVault != "" {
		err = errors.Join(err, errors.New("Vault could not start again: "+ofVault))
	}
	warning := ""
	if err != nil {
		warning = fmt.Sprintf("a mounted file is missing or invalid, and a new pod might not start: %s; correct its Secret or "+
			"ConfigMap, and restart no pod until then", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	m.board.Warn(status.MountedFile, warning)
	switch {
	case warning == m.reported:
	case warning == "":
		m.log.Info("the mounted files are valid again")
	default:
		m.log.Warn("keeping the last valid version of the mounted files", "why", warning)
	}
	m.reported = warning
}
