// Command bootstrap is the sidecar in every Vault pod. It initializes Vault exactly once, keeps its keys in the key
// store, unseals its own pod, provisions policies and tokens, takes snapshots, and reports what it is waiting for.
// Package machine describes its decisions.
//
// Subcommands:
//
//   - copy-files is the init container. It copies /etc/hosts to a file that the sidecar can write, and the supervisor
//     to a volume of Vault's container.
//   - handover is the preStop hook, which keeps the sidecar running until an active Vault has transferred leadership.
//   - break-glass generates a root token from the unseal keys.
//   - rotate replaces the encryption key, the unseal keys or recovery keys, and the tokens.
//   - restore restores a snapshot into an empty cluster.
//   - take-over makes this Vault the only one that serves from its keys, which reverses a restore elsewhere.
//   - migrate restores the snapshot of another Vault and replaces its keys, for "vaultproof migrate".
//   - recover-quorum makes this pod the only Raft voter, after the other pods have lost their volumes.
//   - restore-drill verifies, in a separate pod, that the newest snapshot can be restored.
//   - renew-certificate renews the server certificate, in a separate pod.
//   - version prints a hash of the sources.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/breakglass"
	"github.com/vaultproof/vaultproof/bootstrap/internal/copyfile"
	"github.com/vaultproof/vaultproof/bootstrap/internal/drill"
	"github.com/vaultproof/vaultproof/bootstrap/internal/quorum"
	"github.com/vaultproof/vaultproof/bootstrap/internal/renewal"
	"github.com/vaultproof/vaultproof/bootstrap/internal/restore"
	"github.com/vaultproof/vaultproof/bootstrap/internal/sidecar"
	"github.com/vaultproof/vaultproof/bootstrap/internal/takeover"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// buildID is a hash of the sources, set by the linker.
var buildID = "unknown"

func main() {
	// A core dump would hold the keys.
	if err := unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}); err != nil {
		fmt.Fprintln(os.Stderr, "cannot disable core dumps:", err)
		os.Exit(1)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	if err := dispatch(ctx, os.Args[1:]); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			os.Exit(2)
		}
		if subcommand(os.Args[1:]) != "" {
			// Use plain text: a preStop hook's output ends up in a pod event.
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		slog.New(slog.NewJSONHandler(os.Stderr, nil)).Error("the bootstrap sidecar cannot run", "error", err.Error())
		os.Exit(1)
	}
}

// dispatch runs the subcommand that the arguments begin with, or the sidecar.
func dispatch(ctx context.Context, args []string) error {
	switch subcommand(args) {
	case "copy-files":
		if len(args) != 3 {
			return errors.New("usage: bootstrap copy-files HOSTS SUPERVISOR")
		}
		return errors.Join(copyfile.To(args[1], "/etc/hosts", 0o644), copyfile.To(args[2], "/usr/local/bin/supervisor", 0o755))
	case "handover":
		return awaitHandover(ctx, args[1:])
	case "break-glass":
		return breakglass.Main(ctx, args[1:], os.LookupEnv, slog.New(slog.NewJSONHandler(os.Stdout, nil)))
	case "rotate":
		return rotateKeys(ctx, args[1:], restore.Log(os.Stdout))
	case "restore":
		return restore.Main(ctx, args[1:], os.LookupEnv, restore.Log(os.Stdout))
	case "take-over":
		return takeover.Main(ctx, args[1:], os.LookupEnv, restore.Log(os.Stdout))
	case "migrate":
		return restore.Migrate(ctx, args[1:], os.LookupEnv, os.Stdin, restore.Log(os.Stdout))
	case "recover-quorum":
		return quorum.Main(ctx, args[1:], os.LookupEnv, restore.Log(os.Stdout))
	case "restore-drill":
		return drill.Main(ctx, args[1:], os.LookupEnv, slog.New(slog.NewJSONHandler(os.Stdout, nil)))
	case "renew-certificate":
		return renewal.Main(ctx, args[1:], os.LookupEnv, slog.New(slog.NewJSONHandler(os.Stdout, nil)))
	case "version":
		_, err := fmt.Println(buildID)
		return err
	}
	return runAndShed(ctx, args)
}

// subcommand is the first argument, unless that is a flag.
func subcommand(args []string) string {
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		return ""
	}
	return args[0]
}

// run runs the sidecar and logs to out. It returns nil when ctx is done, or errShed to request a re-exec.
func run(ctx context.Context, args []string, out io.Writer) error {
	c, err := parse(args, os.LookupEnv)
	if err != nil {
		return err
	}
	log := slog.New(slog.NewJSONHandler(out, &slog.HandlerOptions{Level: c.logLevel}))
	past, again, err := resumed(os.LookupEnv)
	if err != nil {
		return err
	}
	if again {
		log.Debug("resumed after re-executing to clear memory", "pod", c.pod)
	}
	board := status.NewBoard(c.pod)
	board.Resume(past.Board)
	files := c.mountedFiles(board, log)
	files.sync()
	secrets := &secretAge{after: c.shedAfter}
	p, err := c.connect(ctx, board, secrets.touch, log)
	if err != nil {
		return err
	}
	defer p.close()
	log.Info("bootstrap sidecar started", "pod", c.pod, "vault", c.VaultAddr, "custodyEndpoint", c.Endpoint, "custodyProject", c.Project, "prefix", c.Prefix)
	p.sidecar.Resume = past.Sidecar
	p.gate.Resume(past.CatchUp)
	if p.taker != nil {
		p.taker.Resume(past.Snapshots)
	}
	if p.registrar != nil {
		p.registrar.Memory.Resume(past.LastWordDue)
	}
	s := sidecar.New(p.sidecar)
	defer s.Close()
	return (&process{parts: p, c: c, actor: s, board: board, secrets: secrets, files: files, log: log}).live(ctx)
}
