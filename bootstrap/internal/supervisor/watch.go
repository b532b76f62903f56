package supervisor

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

const (
	// roundInterval is the time between two rounds of the watcher.
	roundInterval = 2 * time.Second
	// shutdownRounds gives Vault ten seconds to exit after it has closed its port.
	shutdownRounds = 6
	// drainFor is longer than Go clients keep an idle connection.
	drainFor = 100 * time.Second
)

// watcher is the state of the command run.
type watcher struct {
	container
	diskTurn chan struct{}

	// certificate and ca are the files that Vault has loaded.
	certificate, ca string
	// listened means that Vault has opened its port, and closedRounds counts the rounds since it closed it.
	listened     bool
	closedRounds int
	draining     bool
}

func (c container) newWatcher() *watcher {
	process := c.control.State().Process
	return &watcher{container: c, diskTurn: make(chan struct{}, 1), certificate: process.Certificate, ca: process.CA}
}

// run serves the sidecar's requests and supervises Vault, until Vault has exited.
func (c container) run(ctx context.Context) error {
	w := c.newWatcher()
	listener, err := c.control.Serve(w.handle)
	if err != nil {
		return err
	}
	defer listener.Close()
	go c.limitAuditFiles()
	go c.followLeader()
	go c.watchSidecar(ctx)
	for time.Sleep(roundInterval); !errors.Is(c.signal(0), unix.ESRCH); time.Sleep(roundInterval) {
		err := w.round(ctx)
		if err != nil {
			c.logf("supervisor: %v", err)
		}
	}
	return nil
}

// round runs every duty, even if an earlier one fails.
func (w *watcher) round(ctx context.Context) error {
	return errors.Join(
		w.endHungShutdown(),
		w.drain(w.control.State().Process),
		w.publishStartError(),
		w.reloadCertificate(),
		w.restartForNewCA(ctx),
	)
}

// endHungShutdown is required because a leader that was once partitioned can hang while Raft shuts down
// (hashicorp/raft#612).
func (w *watcher) endHungShutdown() error {
	switch state := w.port(apiPort); {
	case state == listening:
		w.listened, w.closedRounds = true, 0
	case state == closed && w.listened:
		w.closedRounds++
	}
	if w.closedRounds < shutdownRounds {
		return nil
	}
	w.logf("Vault hangs as it stops, and is ended")
	return w.signal(unix.SIGQUIT)
}

// drain makes a former leader close each connection after a response, so that its clients move to the active pod.
func (w *watcher) drain(process control.Process) error {
	draining := time.Since(process.SteppedDown) < drainFor
	if draining == w.draining {
		return nil
	}
	change := keepConnections
	if draining {
		change = closeConnections
	}
	err := w.reconfigure(change)
	if err == nil {
		w.draining = draining
	}
	return err
}

// reloadCertificate waits until the key and the CA fit a new certificate.
func (w *watcher) reloadCertificate() error {
	current := w.read(certificateFile)
	if current == w.certificate && w.certificate != "" {
		return nil
	}
	if w.checkCertificate() != nil {
		w.certificate = "" // another SIGHUP may load this one, so even the previous one needs a reload
		return nil
	}
	w.logf("the certificate is a new one, Vault reads it again")
	w.certificate = current
	return w.signal(unix.SIGHUP)
}

// restartForNewCA restarts an empty Vault, which could otherwise never join: it reads the CA for retry_join only when it
// starts.
func (w *watcher) restartForNewCA(ctx context.Context) error {
	current := w.read(caFile)
	if current == w.ca || w.checkStart() != nil {
		return nil
	}
	var status struct{ Initialized bool }
	err := w.askVault(ctx, &status, "status", "-address="+w.getenv("VAULT_ADDR"), "-format=json")
	if err != nil {
		return nil // Vault does not respond yet
	}
	w.ca = current
	if status.Initialized {
		return nil
	}
	w.logf("the CA has changed, so this empty Vault restarts")
	return w.signal(unix.SIGTERM)
}
