package restore

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
)

// logEvery is the interval between progress messages. An idle kubectl connection is closed after a few minutes.
const logEvery = 30 * time.Second

// progress tracks the current step of a restore.
type progress struct {
	mu    sync.Mutex
	doing string
	since time.Time
	bytes int64 // transferred in this step
}

// now notes the beginning of a step.
func (p *progress) now(doing string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.doing, p.since, p.bytes = doing, time.Now(), 0
}

// Write counts bytes.
func (p *progress) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bytes += int64(len(b))
	return len(b), nil
}

// read counts what is read from r.
func (p *progress) read(r io.Reader) io.Reader { return io.TeeReader(r, p) }

// startLogging logs the progress periodically until stop is called.
func (p *progress) startLogging(log *slog.Logger) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var ended sync.WaitGroup
	ended.Go(func() {
		for delay.Sleep(ctx, logEvery); ctx.Err() == nil; delay.Sleep(ctx, logEvery) {
			p.mu.Lock()
			doing, took, bytes := p.doing, time.Since(p.since), p.bytes
			p.mu.Unlock()
			log.Info("restoring: still "+doing, "seconds", int(took.Seconds()), "megabytes", bytes>>20)
		}
	})
	return func() { cancel(); ended.Wait() }
}
