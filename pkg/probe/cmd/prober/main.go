// Command prober runs in the cluster, sends load to Vault on a schedule and samples the state of every Vault pod.
// It also connects and listens on request, to test what a NetworkPolicy allows, and acts as an untrusted Vault server.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/agent"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/faultproxy"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/load"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/probe/tokenreview"
)

const usage = `usage: prober COMMAND
  run                            serve the control API on 127.0.0.1:7070
  serve -tcp PORT[,PORT...]      accept TCP connections and reply "ok"
  connect HOST:PORT [-timeout D] exit 0 if a TCP connection opens in time, otherwise 1
  matrix [-timeout D] [-patience D] WANT=HOST:PORT...
                                 test TCP connections and print the results as JSON; WANT is
                                 open (must connect, tested first), shut (must be blocked)
                                 or try (no expectation, tested once and last)
  rogue [-listen HOST:PORT]      accept TLS connections with a certificate from an untrusted
                                 CA and print, as JSON, how much data clients sent
  impostor [-listen HOST:PORT]   respond like a healthy Vault with an untrusted certificate
                                 and print the request count as JSON
  capture -ip ADDRESS -find NAME=TEXT...
                                 print, as JSON, the traffic volume of a pod on this node
                                 and how often each text appears in plaintext
  proxy HOST...                  tunnel HTTPS to these hosts only, on port 3128
  fault-proxy                    forward an application's connections to Vault, or fail them;
                                 serve the control API on 127.0.0.1:7070
  tokenreview                    accept every Kubernetes token, for a rehearsal, on port 8001
  archive DIR [NAME...]          print the files below DIR, or those with these names, as tar
  sleep                          wait for a signal`

// Exit codes.
const (
	exitFailed = 1
	exitUsage  = 2
)

// errUsage marks errors in the command line.
var errUsage = errors.New("usage")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	log := slog.New(slog.NewJSONHandler(os.Stderr, nil))
	err := command(ctx, log, os.Args[1:])
	switch {
	case errors.Is(err, errUsage):
		fmt.Fprintf(os.Stderr, "%v\n%s\n", err, usage)
		os.Exit(exitUsage)
	case err != nil:
		log.Error("prober failed", "error", err.Error())
		os.Exit(exitFailed)
	}
}

func command(ctx context.Context, log *slog.Logger, args []string) error {
	if len(args) == 0 {
		return fmt.Errorf("%w: a command is required", errUsage)
	}
	name, args := args[0], args[1:]
	switch name { // these commands take many arguments, and parse them themselves
	case "matrix":
		return matrix(ctx, os.Stdout, args)
	case "capture":
		return capture(ctx, os.Stdout, args)
	case "proxy":
		return proxy(ctx, log, args)
	case "archive":
		return archive(os.Stdout, args)
	}
	flags := flag.NewFlagSet(name, flag.ContinueOnError)
	ports := flags.String("tcp", "8080", "")
	timeout := flags.Duration("timeout", time.Second, "")
	listen := flags.String("listen", "127.0.0.1:8200", "")
	flags.Usage = func() {}
	// The address may come before or after the flags.
	address := ""
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		address, args = args[0], args[1:]
	}
	if err := flags.Parse(args); err != nil {
		return fmt.Errorf("%w: %w", errUsage, err)
	}
	if address == "" {
		address = flags.Arg(0)
	}
	switch name {
	case "run":
		return run(ctx, log)
	case "fault-proxy":
		control := &faultproxy.Control{}
		defer control.Close()
		return serveControl(ctx, log, control.Handler())
	case "serve":
		return serve(ctx, log, strings.Split(*ports, ","))
	case "connect":
		return connect(ctx, address, *timeout)
	case "rogue":
		return runRogue(ctx, log, os.Stdout, *listen)
	case "impostor":
		return impersonate(ctx, log, os.Stdout, *listen)
	case "tokenreview":
		return listenAndServe(ctx, "token reviews", tokenreview.Port, tokenreview.Handler())
	case "sleep":
		<-ctx.Done()
		return nil
	default:
		return fmt.Errorf("%w: unknown command %q", errUsage, name)
	}
}

// memoryLimit is the soft memory limit of the Go runtime. The pod's limit is 1 GiB (see podManifest).
const memoryLimit = 768 << 20

// run sends the load that the control API requests.
func run(ctx context.Context, log *slog.Logger) error {
	debug.SetGCPercent(load.GCPercent)
	debug.SetMemoryLimit(memoryLimit)
	return serveControl(ctx, log, agent.New(ctx, log).Handler())
}

// serveControl serves a control API until ctx is done.
func serveControl(ctx context.Context, log *slog.Logger, handler http.Handler) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(wire.Port)))
	if err != nil {
		return fmt.Errorf("listening for the control API: %w", err)
	}
	server := &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: 5 * time.Second,
		BaseContext:       func(net.Listener) context.Context { return ctx },
	}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	log.Info("ready", "address", listener.Addr().String())
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serving the control API: %w", err)
	}
	return nil
}

// listenAndServe serves HTTP on a port until ctx is done. what names the server in an error.
func listenAndServe(ctx context.Context, what string, port int, handler http.Handler) error {
	server := &http.Server{Addr: fmt.Sprintf(":%d", port), Handler: handler, ReadHeaderTimeout: 5 * time.Second}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serving %s: %w", what, err)
	}
	return nil
}

// serve accepts connections on every port until ctx is done.
func serve(ctx context.Context, log *slog.Logger, ports []string) error {
	failed := make(chan error, len(ports))
	for _, port := range ports {
		listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", ":"+port)
		if err != nil {
			return fmt.Errorf("listening on port %s: %w", port, err)
		}
		log.Info("listening", "port", port)
		go func() { failed <- accept(ctx, listener, replyOK) }()
	}
	select {
	case <-ctx.Done():
		return nil
	case err := <-failed:
		return err
	}
}

// accept handles each connection concurrently until ctx is done, and then closes the listener.
func accept(ctx context.Context, listener net.Listener, handle func(net.Conn)) error {
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	for {
		conn, err := listener.Accept()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("accepting a connection on %s: %w", listener.Addr(), err)
		}
		go handle(conn)
	}
}

func replyOK(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	_, _ = conn.Write([]byte("ok\n")) // the client may have disconnected
}

// connect opens one TCP connection.
func connect(ctx context.Context, address string, timeout time.Duration) error {
	if _, _, err := net.SplitHostPort(address); err != nil {
		return fmt.Errorf("%w: connect requires HOST:PORT, got %q", errUsage, address)
	}
	conn, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("connecting to %s: %w", address, err)
	}
	return conn.Close()
}
