package fault

import (
	"bytes"
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// More messages in the log of Vault's container.
const (
	unsealedMessage = "vault is unsealed"
	// Vault also seals when it exits, and prints one of these.
	signaledMessage = "Vault shutdown triggered"
	failedMessage   = "Vault core was shutdown"
)

// exitSeal is the most time between a seal and the message that shows Vault exiting. Their order is not reliable,
// because they go to different streams.
const exitSeal = 2 * time.Second

// sealLog is what the log of a container shows about its seal. Vault's API does not distinguish a process that was
// sealed from one that has never been unsealed.
type sealLog struct {
	started  bool // the log has not been rotated since Vault started
	verbose  bool // its level is info or lower, at which Vault logs every unseal
	unsealed bool // Vault has been unsealed
	// sealedAt is the time of the seal that is still in effect, and exitedAt when Vault began to exit.
	sealedAt, exitedAt time.Time
}

// readSealLog reads the log of Vault's current or previous container in a pod.
func (e *Env) readSealLog(ctx context.Context, pod string, previous bool) (log sealLog, err error) {
	err = e.readLog(ctx, pod, corev1.PodLogOptions{Previous: previous}, func(at time.Time, line []byte) {
		has := func(text string) bool { return bytes.Contains(line, []byte(text)) }
		log.verbose = log.verbose || has("[INFO]") || has(`"@level":"info"`)
		switch {
		case has(startedMessage):
			log.started = true
		case has(unsealedMessage):
			log.unsealed, log.sealedAt = true, time.Time{}
		case has(sealingMessage) && log.sealedAt.IsZero():
			log.unsealed, log.sealedAt = true, at
		case has(signaledMessage), has(failedMessage):
			log.exitedAt = at
		}
	})
	log.started = log.started && err == nil // the rest of the log is unknown
	return log, err
}

// neverUnsealed reports whether the log proves that Vault has been sealed since it started.
func (l sealLog) neverUnsealed() bool { return l.started && l.verbose && !l.unsealed }

// sealedByRequest reports whether Vault was sealed while it kept running, as by `vault operator seal`.
func (l sealLog) sealedByRequest() bool {
	return !l.sealedAt.IsZero() && (l.exitedAt.IsZero() || l.exitedAt.Sub(l.sealedAt) > exitSeal)
}
