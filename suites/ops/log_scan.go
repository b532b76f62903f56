package ops

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/leak"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/storedkeys"
	"github.com/vaultproof/vaultproof/suites/internal/walk"
)

// scanned is the result of scanning one log.
type scanned struct {
	name  string // pod/container, followed by "(previous)" for the previous container
	bytes int64
	found []leak.Finding
	// unread lists the parts that could not be scanned and may therefore contain secrets.
	unread []leak.Finding
	// tokens counts the lines that appear to contain a Vault token, and debug the sidecar's lines below level info.
	tokens, debug int

	// Only the log of a container has a source, and is searched for shapes. doubtful describes those that prove no leak.
	source   logSource
	shapes   []leak.Shape
	doubtful []string
}

// leaks describes the secrets that were found in place, without their values.
func (s scanned) leaks(place string) (descriptions []string) {
	for _, f := range s.found {
		descriptions = append(descriptions, fmt.Sprintf("%s in %s", f, place))
	}
	for _, shape := range s.shapes {
		descriptions = append(descriptions, storedkeys.Hit{Kind: shape.Kind, Evidence: shape.Evidence, Field: place}.String())
	}
	if len(descriptions) == 0 && s.tokens > 0 {
		return []string{fmt.Sprintf("text that looks like a Vault token in %d lines of %s", s.tokens, place)}
	}
	return descriptions
}

func totalBytes(all []scanned) (total float64) {
	for _, s := range all {
		total += float64(s.bytes)
	}
	return total
}

// scanLogs scans the current and previous logs of every container of every Vault pod. A previous log may be missing
// because the kubelet removes it with its container, for example after a node shutdown. An unreadable log does not
// end the scan.
func scanLogs(ctx context.Context, t *target.Target, pods []corev1.Pod, scanner *leak.Scanner) ([]scanned, error) {
	var logs []scanned
	var failed []error
	for _, pod := range pods {
		for _, c := range storedkeys.Statuses(&pod) {
			for _, previous := range []bool{false, true} {
				if previous && c.RestartCount == 0 {
					continue
				}
				log, err := scanLog(ctx, t, scanner, logSource{pod: pod.Name, container: c.Name, role: vaultPod}, previous)
				if previous && logRemoved(err) {
					continue
				}
				logs, failed = append(logs, log), append(failed, err)
			}
		}
	}
	return logs, errors.Join(failed...)
}

// A namespace may have thousands of other pods, so the search of their logs has a time limit and a size limit.
const (
	otherLogsTimeout = 45 * time.Second
	maxOtherPods     = 200
)

// scanOtherPods searches the current and previous logs of the other pods in Vault's namespace, because an unsealer may
// print the unseal keys.
func scanOtherPods(ctx context.Context, t *target.Target, random *rand.Rand, scanner *leak.Scanner) ([]scanned, report.Coverage, error) {
	type otherLog struct {
		source   logSource
		previous bool
	}
	var others [][]otherLog // by pod
	listed, err := walk.List(ctx, "pods in namespace "+t.Namespace, t.Client.CoreV1().Pods(t.Namespace).List, metav1.ListOptions{}, func(p *corev1.Pod) error {
		unscheduled := p.Status.Phase == corev1.PodPending && p.Spec.NodeName == ""
		if unscheduled || t.Selector.Matches(labels.Set(p.Labels)) || p.Labels[target.RunLabel] != "" {
			return nil
		}
		var one []otherLog
		for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
			one = append(one, otherLog{sourceOf(t, p, c.Name), false})
		}
		for _, c := range storedkeys.Statuses(p) {
			if c.RestartCount > 0 {
				one = append(one, otherLog{sourceOf(t, p, c.Name), true})
			}
		}
		others = append(others, one)
		return nil
	})
	if err != nil {
		return nil, report.Coverage{}, err
	}
	coverage := report.Coverage{What: "other " + listed.What, Total: len(others) + listed.Total - listed.Checked}
	if len(others) > maxOtherPods {
		random.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
		others = others[:maxOtherPods]
	}
	ctx, cancel := context.WithTimeout(ctx, otherLogsTimeout)
	defer cancel()
	var logs []scanned
	var failed []error
	for _, one := range others {
		for _, other := range one {
			log, err := scanLog(ctx, t, scanner, other.source, other.previous)
			// The container may not have started, or the pod may be gone. The coverage reports the time limit.
			if err != nil && !logRemoved(err) && ctx.Err() == nil {
				failed = append(failed, err)
			}
			if err != nil && log.bytes == 0 {
				continue
			}
			logs = append(logs, log)
		}
		if ctx.Err() != nil {
			break
		}
		coverage.Checked++
	}
	return logs, coverage, errors.Join(failed...)
}

// wantedLogs returns the names of the logs that a pass requires: Vault's and the sidecar's in every pod.
func wantedLogs(t *target.Target, pods []corev1.Pod) []string {
	var names []string
	for _, pod := range pods {
		for container := range levelVariables(t) {
			names = append(names, pod.Name+"/"+container)
		}
	}
	slices.Sort(names)
	return names
}

func scanLog(ctx context.Context, t *target.Target, scanner *leak.Scanner, source logSource, previous bool) (scanned, error) {
	name := source.String()
	if previous {
		name += " (previous)"
	}
	stream, err := t.Log(ctx, source.pod, source.container, previous)
	if err != nil {
		return scanned{name: name}, err
	}
	defer stream.Close()
	return source.scan(scanner, name, stream)
}

// scan passes a stream to the scanner, and each line to the callbacks in also. It buffers at most one line.
func scan(scanner *leak.Scanner, name string, stream io.Reader, also ...func(line []byte)) (scanned, error) {
	return scanWith(scanner.Scan, name, stream, also...)
}

func scanWith(search func(io.Reader) ([]leak.Finding, error), name string, stream io.Reader, also ...func(line []byte)) (scanned, error) {
	s := scanned{name: name}
	lines := &lineWriter{look: func(line []byte) {
		s.look(line)
		for _, look := range also {
			look(line)
		}
	}}
	found, err := search(io.TeeReader(stream, io.MultiWriter(lines, (*byteCount)(&s.bytes))))
	for _, f := range found {
		if f.Needle == "" {
			s.unread = append(s.unread, f)
		} else {
			s.found = append(s.found, f)
		}
	}
	lines.end()
	if err != nil {
		return s, fmt.Errorf("scanning %s: %w", name, err)
	}
	return s, nil
}

// checkFullyScanned returns an error if any content could not be scanned.
func checkFullyScanned(all []scanned) error {
	var parts []string
	for _, s := range all {
		for _, f := range s.unread {
			parts = append(parts, fmt.Sprintf("%s in %s", f, s.name))
		}
	}
	if len(parts) > 0 {
		return fmt.Errorf("no secrets were found, but some content could not be scanned: %s; inspect it manually", strings.Join(parts, "; "))
	}
	return nil
}

// byteCount counts the bytes written to it.
type byteCount int64

// Write implements io.Writer.
func (n *byteCount) Write(p []byte) (int, error) {
	*n += byteCount(len(p))
	return len(p), nil
}

var (
	// tokenForm matches Vault's service, batch and recovery tokens.
	tokenForm = regexp.MustCompile(`\bhv[sbr]\.[A-Za-z0-9_-]{16,}`)
	// shortTokenForm matches the tokens of OpenBao and of Vault before 1.10. Without a label, they look like a method call.
	shortTokenForm = regexp.MustCompile(`(?i:token|login)[\s"':=\\]+s\.[A-Za-z0-9]{24}\b`)
	shortTokenText = regexp.MustCompile(`s\.[A-Za-z0-9]{24}`)
)

func (s *scanned) look(line []byte) {
	// An expression without a literal prefix is too slow for every line of an audit log.
	if bytes.Contains(line, []byte("hv")) && tokenForm.Match(line) || shortTokenText.Match(line) && shortTokenForm.Match(line) {
		s.tokens++
	}
	if bytes.Contains(line, []byte(`"level":"DEBUG`)) {
		s.debug++
	}
}
