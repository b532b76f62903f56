// Package places searches a running target for its secrets: all objects of all API groups, the logs of all containers,
// termination messages, processes and files in Vault's containers, key store metadata, run artifacts and, if the caller
// provides access, the disks of nodes, including etcd's files.
// Not intended for use outside vaultproof.
package places

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Options specify what to search for and where.
type Options struct {
	// Target is the Vault whose secrets are searched for, across its entire cluster.
	Target *target.Target
	// Needles are searched for in addition to the secrets in the key store.
	Needles []leak.Needle
	// Dirs are directories to search, such as the artifacts directory.
	Dirs []string
	// Disks provides access to the disks of nodes; nil means no access.
	Disks Disks
	// Sources are further places.
	Sources []Source
	// Plant puts a generated secret into objects, an event, and the log and termination message of a pod, and removes it
	// afterward. If it is not found in each of them, or on the nodes' disks when DefaultPaths are searched there, the
	// search fails with ErrControl.
	Plant bool

	execFunc execFunc // runs scripts in containers; nil means exec through the API server
}

// Source is one kind of place.
type Source struct {
	Name string
	// Each calls visit with every item. It must return an error from visit. Any other error means that a part of the
	// place was not searched.
	Each func(ctx context.Context, visit Visit) error
}

// Visit searches one item. The item's name appears in findings: "secrets/vault/tls".
type Visit func(item string, content io.Reader) error

// Scan searches all places. The report lists those that could not be searched, with the reason. An error means that the
// search could not run, or that the report is unreliable because the scanner missed its positive control.
func Scan(ctx context.Context, opts Options) (leak.Report, error) {
	report := leak.Report{Started: time.Now()}
	needles, err := secrets(ctx, opts)
	if err != nil {
		return report, err
	}
	report.Needles = len(needles)
	var planted *control
	if opts.Plant {
		if planted, err = newControl(opts); err != nil {
			return report, err
		}
		needles = append(needles, planted.needle)
	}
	scanner, err := leak.NewTested(needles...)
	if err != nil {
		return report, err
	}
	if planted != nil {
		defer planted.remove(context.WithoutCancel(ctx))
		if err := planted.plant(ctx); err != nil {
			return report, err
		}
	}
	all, err := sources(opts, planted)
	if err != nil {
		return report, err
	}
	for _, s := range all {
		if err := search(ctx, &report, scanner, s); err != nil {
			return report, err
		}
	}
	report.Ended = time.Now()
	if planted != nil {
		return report, planted.evaluate(&report)
	}
	return report, nil
}

// secrets returns all needles to search for.
func secrets(ctx context.Context, opts Options) ([]leak.Needle, error) {
	if opts.Target == nil {
		return nil, errors.New("a target is required to search for secrets")
	}
	needles := slices.Clone(opts.Needles)
	inCustody, err := opts.Target.Needles(ctx)
	if err != nil && (len(needles) == 0 || !errors.Is(err, target.ErrNoCustody)) {
		return nil, fmt.Errorf("reading the secrets to search for: %w", err)
	}
	return append(needles, inCustody...), nil
}

// sources returns all places, including those that cannot be searched. planted may be nil.
func sources(opts Options, planted *control) ([]Source, error) {
	config := kube.Fast(opts.Target.Config)
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("creating a client for %s: %w", config.Host, err)
	}
	list := []Source{objects(client), terminations(client), logs(client), containers(opts, planted)}
	if known, api := opts.Target.Custody.(custodian); api {
		list = append(list, records(known, opts.Target))
	}
	for _, dir := range opts.Dirs {
		list = append(list, files(dir))
	}
	return append(append(list, disks(client, opts.Disks)), opts.Sources...), nil
}

// search searches one kind of place. The positive control is prepended to the first item.
func search(ctx context.Context, report *leak.Report, scanner *leak.Scanner, s Source) error {
	place := leak.Place{Name: s.Name}
	started, before := time.Now(), len(report.Findings)
	var failed error // a scanner error, as opposed to an error reading the place
	var missing []error
	controlled := false
	err := s.Each(ctx, func(item string, content io.Reader) error {
		var found []leak.Match
		var err error
		counted := &counter{Reader: content}
		if controlled {
			found, err = scanner.Scan(counted)
		} else {
			found, _, err = scanner.ScanPlace(item, counted)
			controlled = counted.err == nil
		}
		for i := range found {
			found[i].Place = item
		}
		report.Findings = append(report.Findings, found...)
		place.Bytes += counted.size
		switch {
		case err == nil:
		case counted.err != nil: // the item could not be read to its end
			missing = append(missing, fmt.Errorf("%s: %w", item, err))
		default:
			failed = err
			return err
		}
		return ctx.Err()
	})
	if failed != nil {
		return fmt.Errorf("searching %s: %w", s.Name, failed)
	}
	if ctx.Err() != nil {
		return fmt.Errorf("searching %s: %w", s.Name, ctx.Err())
	}
	if err = errors.Join(append(missing, err)...); err != nil {
		place.Unseen = err.Error()
		slog.Warn("a location was not searched completely", "place", s.Name, "reason", place.Unseen)
	}
	report.Places = append(report.Places, place)
	slog.Info("searched", "place", s.Name, "bytes", place.Bytes, "findings", len(report.Findings)-before, "took", time.Since(started).Round(time.Millisecond).String())
	return nil
}

// counter counts the bytes read and records a read error.
type counter struct {
	io.Reader
	size int64
	err  error
}

// Read implements io.Reader.
func (c *counter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.size += int64(n)
	if err != nil && !errors.Is(err, io.EOF) {
		c.err = err
	}
	return n, err
}
