// Package load reads and writes secrets on a fixed schedule, with vault/api clients that do not retry. The prober
// cannot be used for this, because it has its own transport, and its default client only reads, with retries.
package load

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"time"
)

// Rate is the number of requests that each client starts per second. Half of them are writes.
const Rate = 25

// SlowPath takes as long as the client specifies.
const SlowPath = "sys/pprof/profile"

// TimeFormat is precise enough to compare a time with the logs of Vault.
const TimeFormat = "15:04:05.000"

// Config is the first message to Serve.
type Config struct {
	CA    []byte
	Token string
	// Mount is a KV version 2 engine.
	Mount  string
	Routes []Route
}

// Route is the address of one client.
type Route struct {
	Name, Address string
	// External makes a redirect a failure, because a client outside the cluster cannot reach the pod that it names.
	External bool
	// HTTP1 disables HTTP/2, so that each waiting request needs its own connection.
	HTTP1 bool
}

// Command requests a Report.
type Command struct {
	// Stop first waits for the pending requests, and reads every key again.
	Stop bool
	// Slow starts a request to SlowPath that takes this long.
	Slow time.Duration
}

// Report has the results since the previous report.
type Report struct {
	Requests []Request
	// Lost describes each response that lacked a write that Vault had acknowledged before the request.
	Lost []string
}

// Request is a completed request.
type Request struct {
	Route    string
	Write    bool
	Start    time.Time
	Duration time.Duration
	// Error is empty if the request succeeded.
	Error string
}

// recorder collects the next Report.
type recorder struct {
	mu     sync.Mutex
	report Report
}

func (r *recorder) add(request Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Requests = append(r.report.Requests, request)
}

func (r *recorder) addLost(description string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Lost = append(r.report.Lost, description)
}

func (r *recorder) take() Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	report := r.report
	r.report = Report{}
	return report
}

// Serve reads a Config, starts its clients, and then responds to each Command with a Report. All messages are JSON.
// It returns after the command to stop, or with an error if the input ends before that.
func Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	input, output := json.NewDecoder(in), json.NewEncoder(out)
	var config Config
	if err := input.Decode(&config); err != nil {
		return fmt.Errorf("reading the configuration: %w", err)
	}
	results := &recorder{}
	var clients []*client
	for _, route := range config.Routes {
		c, err := newClient(config, route, results)
		if err != nil {
			return fmt.Errorf("creating the client for %s: %w", route.Address, err)
		}
		// This also fails early if the route, the CA or the token is wrong.
		if err := c.eachKey(ctx, c.write); err != nil {
			return fmt.Errorf("creating the keys through %s: %w", route.Address, err)
		}
		clients = append(clients, c)
	}
	schedule, stop := context.WithCancel(ctx)
	defer stop()
	var running sync.WaitGroup
	for _, c := range clients {
		running.Go(func() { c.run(ctx, schedule.Done()) })
	}
	for {
		var command Command
		if err := input.Decode(&command); err != nil {
			return fmt.Errorf("reading a command: %w", err)
		}
		if command.Stop {
			break
		}
		if command.Slow > 0 {
			running.Go(func() { clients[0].slowRequest(ctx, command.Slow) })
		}
		if err := output.Encode(results.take()); err != nil {
			return fmt.Errorf("writing a report: %w", err)
		}
	}
	stop()
	running.Wait()
	for _, c := range clients {
		if err := c.eachKey(ctx, c.read); err != nil {
			results.addLost(fmt.Sprintf("cannot verify the last writes through the %s: %v", c.route, err))
		}
	}
	return output.Encode(results.take())
}
