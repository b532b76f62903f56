package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
)

// Action is what a request asks the supervisor to do.
type Action string

// The actions.
const (
	// Reload sends SIGHUP to Vault.
	Reload Action = "reload"
	// Restart sends SIGTERM to Vault, after which the kubelet restarts the container.
	Restart Action = "restart"
	// Quit sends SIGQUIT to Vault, which logs its goroutines and exits without waiting for its disk. Vault is the
	// container's first process, so the kernel would discard a SIGKILL from the supervisor. The supervisor refuses if
	// Vault could not start again.
	Quit Action = "quit"
	// QuitHung is Quit for a Vault that hangs. The log then says so.
	QuitHung Action = "quit-hung"
	// Examine tests Vault's log, and writes blocks to its data volume, one after the other.
	Examine Action = "examine"
	// ReadMemory returns Vault's memory usage.
	ReadMemory Action = "read-memory"
)

// Defect is what Examine found, phrased for the log and /status. It is empty for a healthy container.
type Defect string

// The defects.
const (
	BadDisk    Defect = "Vault's container cannot write to its data volume in time"
	BlockedLog Defect = "the container runtime does not read Vault's log"
)

// Request is the only message on its connection.
type Request struct {
	Action Action
	// Blocks is the size of Examine.
	Blocks int
	// Deadline is when the sidecar stops waiting for the response.
	Deadline time.Time
}

// Response is the result of a request.
type Response struct {
	Error  string
	Defect Defect
	// MemoryUsed is Vault's anonymous memory, and MemoryLimit the limit of its container, in bytes.
	MemoryUsed, MemoryLimit float64
	KeyEntries              barrier.Entries
}

const (
	// memoryTimeout leaves time for the other metrics of a scrape.
	memoryTimeout = time.Second
	// quitWithin is how long the reasons for a Quit hold. A supervisor that was frozen for longer ignores it.
	quitWithin = 5 * time.Second
)

func (d Dir) socket() string { return filepath.Join(string(d), "socket") }

// Reload requests the action of that name.
func (d Dir) Reload() error { return d.notify(Reload) }

// Restart requests the action of that name.
func (d Dir) Restart() error { return d.notify(Restart) }

// Quit requests the action of that name.
func (d Dir) Quit() error { return d.notify(Quit) }

// QuitHung requests the action of that name.
func (d Dir) QuitHung() error { return d.notify(QuitHung) }

// Examine returns BadDisk if the writes take longer than timeout. An earlier test that is still running uses up that time.
func (d Dir) Examine(ctx context.Context, blocks int, timeout time.Duration) (Defect, error) {
	r, err := d.call(ctx, Request{Action: Examine, Blocks: blocks, Deadline: time.Now().Add(timeout)})
	if errors.Is(err, context.DeadlineExceeded) {
		return BadDisk, nil
	}
	return r.Defect, err
}

// Memory returns Vault's anonymous memory and its container's limit, in bytes.
func (d Dir) Memory() (used, limit float64, err error) {
	r, err := d.call(context.Background(), Request{Action: ReadMemory, Deadline: time.Now().Add(memoryTimeout)})
	return r.MemoryUsed, r.MemoryLimit, err
}

// SupervisorRuns reports whether the supervisor accepts requests.
func (d Dir) SupervisorRuns() bool {
	conn, err := net.Dial("unix", d.socket())
	if err != nil {
		return false
	}
	_ = conn.Close() // nothing was sent
	return true
}

// notify does not wait for the response, because Vault's container may have hardly any CPU time.
func (d Dir) notify(action Action) error {
	conn, err := d.send(Request{Action: action, Deadline: time.Now().Add(quitWithin)})
	if err != nil {
		return err
	}
	return conn.Close()
}

func (d Dir) call(ctx context.Context, request Request) (response Response, err error) {
	conn, err := d.send(request)
	if err != nil {
		return response, err
	}
	defer conn.Close()
	ctx, cancel := context.WithDeadline(ctx, request.Deadline)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	err = json.NewDecoder(conn).Decode(&response)
	switch {
	case !time.Now().Before(request.Deadline):
		return response, context.DeadlineExceeded
	case err != nil:
		return response, fmt.Errorf("reading the supervisor's response: %w", err)
	case response.Error != "":
		return response, errors.New(response.Error)
	}
	return response, nil
}

// send does not block: the kernel accepts the connection and buffers the request, or refuses at once.
func (d Dir) send(request Request) (net.Conn, error) {
	conn, err := net.Dial("unix", d.socket())
	if err != nil {
		return nil, fmt.Errorf("contacting the supervisor in Vault's container: %w", err)
	}
	err = json.NewEncoder(conn).Encode(request)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("sending a request to the supervisor: %w", err), conn.Close())
	}
	return conn, nil
}

// Serve calls handle concurrently for each request, until the listener is closed.
func (d Dir) Serve(handle func(Request) Response) (net.Listener, error) {
	_ = os.Remove(d.socket()) // of an earlier supervisor; Listen reports one that remains
	listener, err := net.Listen("unix", d.socket())
	if err != nil {
		return nil, fmt.Errorf("listening for the sidecar's requests: %w", err)
	}
	go func() {
		for conn, err := listener.Accept(); !errors.Is(err, net.ErrClosed); conn, err = listener.Accept() {
			if err == nil {
				go respond(conn, handle)
			} else {
				time.Sleep(pollEvery) // the node lacks memory or file descriptors
			}
		}
	}()
	return listener, nil
}

func respond(conn net.Conn, handle func(Request) Response) {
	defer conn.Close()
	var request Request
	err := json.NewDecoder(conn).Decode(&request)
	if err == nil {
		_ = json.NewEncoder(conn).Encode(handle(request)) // the sidecar may not be waiting
	}
}
