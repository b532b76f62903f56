package run

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// bundleDir is the subdirectory of a run that holds logs, events and Raft state.
const bundleDir = "bundle"

// maxLog is how much of one container's log goes into the bundle, in bytes.
const maxLog = 8 << 20

// bundle collects diagnostics, including Ginkgo's output. It continues after errors, because the bundle matters most
// when the cluster is broken.
func (rec *recorder) bundle(ctx context.Context, ginkgo []byte) error {
	scanner, err := rec.results.secrets.scanner()
	if err != nil {
		return err
	}
	b := &bundler{dir: filepath.Join(rec.dir, bundleDir), scanner: scanner}
	if err := os.MkdirAll(b.dir, 0o700); err != nil {
		return fmt.Errorf("creating the diagnostics directory: %w", err)
	}
	pods, err := rec.vault.target.Pods(ctx)
	if err != nil {
		b.note("pods", err)
	}
	for i := range pods {
		rec.collector.AddPod(&pods[i], true)
		b.pod(ctx, rec.vault.target, &pods[i])
	}
	b.events(ctx, rec.vault.target)
	if rec.plan.traits.Raft() {
		b.raft(ctx, rec.vault.target)
	}
	if len(ginkgo) > 0 {
		b.write("ginkgo.txt", ginkgo)
	}
	return errors.Join(b.errs...)
}

type bundler struct {
	dir     string
	scanner *leak.Scanner
	errs    []error // write errors; read errors are only recorded in the bundle
}

// note records in the bundle that a part could not be collected. A missing token is logged only at debug level,
// because the user chose not to provide one.
func (b *bundler) note(part string, err error) {
	log := slog.Warn
	if errors.Is(err, target.ErrNoPrivilege) {
		log = slog.Debug
	}
	log("cannot collect part of the diagnostics bundle", "part", part, "error", err.Error())
	b.write(part+".missing.txt", []byte(err.Error()+"\n"))
}

// write redacts data and writes it, unless it still contains a secret.
func (b *bundler) write(name string, data []byte) {
	clean := (&leak.Redactor{Known: b.scanner}).Redact(data)
	if found := b.scanner.ScanBytes(clean); len(found) > 0 {
		b.errs = append(b.errs, fmt.Errorf("%s was not saved because it still contains %s after redaction", name, found[0]))
		return
	}
	if err := os.WriteFile(filepath.Join(b.dir, name), clean, 0o600); err != nil {
		b.errs = append(b.errs, fmt.Errorf("writing %s: %w", name, err))
	}
}

func (b *bundler) pod(ctx context.Context, t *target.Target, pod *corev1.Pod) {
	if text, err := yaml.Marshal(withoutValues(pod)); err == nil {
		b.write(pod.Name+".yaml", text)
	}
	for _, c := range pod.Status.ContainerStatuses {
		for _, previous := range []bool{false, true} {
			if previous && c.RestartCount == 0 {
				continue
			}
			name := pod.Name + "." + c.Name
			if previous {
				name += ".previous"
			}
			text, err := containerLog(ctx, t, pod.Name, c.Name, previous)
			if err != nil {
				b.note(name, err)
				continue
			}
			b.write(name+".log", text)
		}
	}
}

func containerLog(ctx context.Context, t *target.Target, pod, container string, previous bool) ([]byte, error) {
	stream, err := t.Log(ctx, pod, container, previous)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	text, err := lastOf(stream, maxLog)
	if err != nil {
		return nil, fmt.Errorf("reading the log of %s/%s: %w", pod, container, err)
	}
	return text, nil
}

// lastOf reads r to the end and returns the last n bytes, which are the most relevant part of a log.
func lastOf(r io.Reader, n int) ([]byte, error) {
	var kept []byte
	chunk := make([]byte, 64<<10)
	for {
		got, err := r.Read(chunk)
		kept = append(kept, chunk[:got]...)
		if len(kept) > 2*n {
			kept = append(kept[:0], kept[len(kept)-n:]...)
		}
		if errors.Is(err, io.EOF) {
			return kept[max(0, len(kept)-n):], nil
		}
		if err != nil {
			return nil, err
		}
	}
}

func (b *bundler) events(ctx context.Context, t *target.Target) {
	list, err := t.Client.CoreV1().Events(t.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		b.note("events", err)
		return
	}
	var text bytes.Buffer
	for _, e := range list.Items {
		at := cmp.Or(e.LastTimestamp.Time, e.EventTime.Time)
		fmt.Fprintf(&text, "%s %s %s/%s %s: %s\n", at.UTC().Format("2006-01-02T15:04:05.000Z"), e.Type,
			e.InvolvedObject.Kind, e.InvolvedObject.Name, e.Reason, strings.TrimSpace(e.Message))
	}
	b.write("events.txt", text.Bytes())
}

// raft saves the Raft configuration and autopilot state, if an available token may read them.
func (b *bundler) raft(ctx context.Context, t *target.Target) {
	for _, path := range []string{"configuration", "autopilot/state"} {
		name := "raft-" + strings.ReplaceAll(path, "/", "-")
		secret, err := t.ReadPrivileged(ctx, "sys/storage/raft/"+path)
		if err != nil {
			b.note(name, err)
			continue
		}
		text, err := yaml.Marshal(secret.Data)
		if err != nil {
			b.errs = append(b.errs, fmt.Errorf("encoding %s: %w", name, err))
			continue
		}
		b.write(name+".yaml", text)
	}
}
