package restore

import (
	"io"
	"log/slog"
	"sync"
	"time"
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
	done := make(chan struct{})
	var ended sync.WaitGroup
	ended.Go(func() {
		tick := time.NewTicker(logEvery)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
			}
			p.mu.Lock()
			doing, took, bytes := p.doing, time.Since(p.since), p.bytes
			p.mu.Unlock()
			log.Info("restoring: still "+doing, "seconds", int(took.Seconds()), "megabytes", bytes>>20)
		}
	})
	return func() { close(done); ended.Wait() }
}
