package run

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"regexp"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
)

// Clients are the live counterpart of a run's settings. Each one is optional.
type Clients struct {
	// Power and CustodySwitch inject node and key store faults.
	Power         fault.NodePower
	CustodySwitch fault.CustodySwitch
	// Outside is the external test host of the kind cluster. Options.Outside takes precedence.
	Outside string
	// Sleeper pauses the tenant cluster during faults that do not involve tenants.
	Sleeper Sleeper
	// ReportOut receives a copy of report.json when the run ends.
	ReportOut io.Writer
}

// Sleeper pauses a cluster while it is not needed, and resumes it.
type Sleeper interface {
	// Rest pauses the cluster. It keeps its state and stops responding.
	Rest(ctx context.Context) error
	// Wake resumes the cluster and waits until it responds.
	Wake(ctx context.Context) error
}

// RequestedTarget names the Vault that the options select, as the report of a run does that does not find it.
func RequestedTarget(o conformance.Options) report.Target {
	if o.ClusterName != "" || slices.ContainsFunc(clusterOf(o).Files(), secretfile.IsPipe) { // a pipe would block
		return requestedTarget(o, nil)
	}
	config, _ := restConfig(o) // without it, only the options name the cluster
	return requestedTarget(o, config)
}

// proberImageOf returns the prober image that the user specified, or "".
func proberImageOf(o conformance.Options) string {
	if o.Registry == "" {
		return o.ProberImage
	}
	return cmp.Or(o.ProberImage, kube.InRegistry(o.Registry, probe.DefaultImage))
}

// checkFiles verifies the files of the flags that are only used later in a run.
func checkFiles(o conformance.Options) error {
	warnAboutShellSyntax(o, slog.Default())
	if o.Unseal && secretfile.IsPipe(o.KeysFile) {
		return errors.New("--unseal cannot use a pipe, because `vaultproof recover` reads the keys again: write the keys to a file")
	}
	vault := target.Options{File: o.TargetFile, TokenFile: o.TokenFile, TokenFromEnv: o.TokenFromEnv, KeysFile: o.KeysFile}
	if err := vault.CheckFiles(); err != nil {
		return err
	}
	if o.WriteAccepted != "" {
		if err := report.CheckAcceptedPath(o.WriteAccepted); err != nil {
			return err
		}
	}
	if !o.Unseal || o.KeysFile != "" {
		return nil
	}
	var file target.File
	var err error
	if o.TargetFile != "" {
		file, err = target.LoadFile(o.TargetFile)
	}
	if err == nil && file.SharesFile == "" {
		err = errors.New("--unseal requires the unseal keys: pass --keys-file")
	}
	return err
}

// seedOf returns the seed of the run, taken from the clock if none was given.
func seedOf(o conformance.Options, now time.Time) int64 {
	if o.Seed != 0 {
		return o.Seed
	}
	return now.UnixNano()%1_000_000 + 1
}

var quotedOrCommented = regexp.MustCompile(`^["']|(^|\s)#`)

// warnAboutShellSyntax covers the settings of the nightly run's values.env that Kubernetes does not validate. It omits
// the value, which can be a credential.
func warnAboutShellSyntax(o conformance.Options, log *slog.Logger) {
	for name, value := range map[string]string{"cluster-name": o.ClusterName, "pushgateway": o.Pushgateway, "webhook": o.Webhook} {
		if quotedOrCommented.MatchString(value) {
			log.Warn("the value of --" + name + " includes quotes or a comment: if it comes from values.env, remove them there")
		}
	}
}
