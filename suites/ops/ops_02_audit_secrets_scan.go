package ops

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	. "github.com/onsi/gomega"
	"k8s.io/client-go/util/exec"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// mark is the canary request that the check looks for in the audit log.
type mark struct {
	name   string // part of the path, which is logged unhashed
	secret []byte // must not be logged in plaintext
	// hmac maps each device to the HMAC that Vault computes for the secret.
	hmac map[string]string
	// partial marks the devices that may omit the request.
	partial map[string]bool
}

// plant writes a random secret to the token's cubbyhole.
func (c auditScanner) plant(ctx context.Context) (mark, error) {
	m := mark{name: canaryName(), secret: []byte(rand.Text()), hmac: map[string]string{}, partial: map[string]bool{}}
	if err := c.write(ctx, m); err != nil {
		return m, err
	}
	list, err := devices(ctx, c.root)
	if err != nil {
		return m, err
	}
	for _, d := range list {
		m.partial[d.path] = d.partial()
		if m.hmac[d.path], err = c.root.Sys().AuditHashWithContext(ctx, d.path, string(m.secret)); err != nil {
			return m, fmt.Errorf("requesting the canary's hash from audit device %s: %w", d, err)
		}
	}
	return m, nil
}

func (c auditScanner) write(ctx context.Context, m mark) error {
	path := "cubbyhole/" + m.name
	_, err := c.root.Logical().WriteWithContext(ctx, path, map[string]any{"value": string(m.secret)})
	if err != nil {
		return fmt.Errorf("writing a canary to %s: %w", path, err)
	}
	return nil
}

// remove deletes the canary, because the cubbyhole of the user's token outlives the run.
func (c auditScanner) remove(ctx context.Context, m mark) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
	defer cancel()
	canary := vaultclient.Entry{Path: "cubbyhole/" + m.name, Values: map[string]any{"value": string(m.secret)}, Unique: true}
	if err := canary.Delete(ctx, c.root); err != nil {
		c.r.Note("the canary may remain until the token expires: %v", err)
	}
}

// recordsOf is the scan result for one device on one pod.
type recordsOf struct {
	scanned
	device, pod string
	marked      []string // lines that mention the canary
	// begins is true if the container's log includes Vault's startup. first is the time of its first record.
	begins bool
	first  string
	// older is the first file that was omitted because of the size limit, if any.
	older string
}

func (r recordsOf) place() string {
	return fmt.Sprintf("the records of audit device %s on pod %s", r.device, r.pod)
}

// search holds the scan results and the gaps in their coverage.
type search struct {
	records []recordsOf
	// unread lists the unreadable devices, with the reason. cut lists the logs whose oldest records were not scanned.
	unread, cut []string
}

// Reasons why a scan without findings does not prove that there are no secrets.
var (
	errUnread = errors.New("some audit records could not be read")
	errGap    = errors.New("the audit log has a gap, or the scanned data is not the audit log")
)

// containOnlyHashedSecrets is inconclusive if the records contain no secret but were not fully scanned.
func containOnlyHashedSecrets(r *conformance.Case, m mark) OmegaMatcher {
	return conformance.Matcher(func(s search) error {
		if err := checkRecords(s.records, m); err != nil {
			return err
		}
		unread := slices.Clone(s.unread)
		for _, rec := range s.records {
			for _, f := range rec.unread {
				unread = append(unread, fmt.Sprintf("%s in %s", f, rec.place()))
			}
		}
		if len(unread) > 0 {
			return r.Inconclusive("no secrets were found, but %w: %s", errUnread, strings.Join(unread, "; "))
		}
		if len(s.records) == 0 {
			return r.Inconclusive("%w: no Vault pods found", errUnread)
		}
		return nil
	})
}

// search scans the records of every device on every pod for the key store's secrets, the canary and the check's token.
func (c auditScanner) search(ctx context.Context, list []device, m mark) (search, error) {
	var s search
	scanner, err := leak.New(append(slices.Clone(c.needles),
		leak.Needle{Name: "canary", Value: m.secret}, leak.Needle{Name: "root-token of this check", Value: []byte(c.root.Token())})...)
	if err != nil {
		return s, fmt.Errorf("creating the secret scanner: %w", err)
	}
	if err := scanner.SelfTest(); err != nil {
		return s, fmt.Errorf("the scanner failed its positive control: %w", err)
	}
	pods, err := c.r.Target.Pods(ctx)
	if err != nil {
		return s, err
	}
	for _, d := range list {
		for _, pod := range pods {
			// The kubelet rotates a busy container's log within seconds, and serves only the newest file.
			if d.stdout() {
				if err := c.write(ctx, m); err != nil {
					return s, err
				}
			}
			j := auditReader{target: c.r.Target, pod: pod.Name}
			records, err := readWithRetry(ctx, func() (recordsOf, error) {
				return scanRecords(scanner, m.name, func(w io.Writer) error { return j.read(ctx, d, w) })
			})
			if errors.Is(err, errUnreadableDevice) {
				s.unread = append(s.unread, fmt.Sprintf("audit device %s: %v", d, errUnreadableDevice))
				break // the device is unreadable on every pod
			}
			if err != nil {
				return s, fmt.Errorf("scanning the records of audit device %s on pod %s: %w", d, pod.Name, err)
			}
			records.device, records.pod = d.path, pod.Name
			if d.stdout() && !records.begins {
				s.cut = append(s.cut, fmt.Sprintf("the log of container %s in pod %s starts at %q: earlier records of audit device %s were rotated out by the kubelet and not scanned",
					c.r.Target.Container, pod.Name, records.first, d))
			}
			if records.older != "" {
				s.cut = append(s.cut, fmt.Sprintf("%s were scanned only in part (the most recent %d MB); older records are in %s", records.place(), maxAuditBytes>>20, records.older))
			}
			s.records = append(s.records, records)
		}
	}
	return s, nil
}

// banner starts Vault's startup output in every log format.
const banner = "==> Vault server configuration"

// recordTime matches the timestamp of an audit record or a Vault log line.
var recordTime = regexp.MustCompile(`"(?:@timestamp|time)":"([^"]+)"`)

// readWithRetry repeats read once if the connection failed. The records can be hundreds of megabytes, so an
// interrupted transfer is not unusual.
func readWithRetry(ctx context.Context, read func() (recordsOf, error)) (recordsOf, error) {
	records, err := read()
	var ended exec.CodeExitError
	if err == nil || errors.Is(err, errUnreadableDevice) || errors.As(err, &ended) || ctx.Err() != nil {
		return records, err
	}
	return read()
}

// scanRecords scans the output of read without buffering it.
func scanRecords(scanner *leak.Scanner, name string, read func(io.Writer) error) (recordsOf, error) {
	records, marked, started, left := recordsOf{}, lineMatcher{word: name}, lineMatcher{word: banner}, lineMatcher{word: truncationMarker}
	out, in := io.Pipe()
	go func() { in.CloseWithError(read(in)) }()
	var err error
	records.scanned, err = scan(scanner, "the audit records", out, marked.inspect, started.inspect, left.inspect, func(line []byte) {
		if records.first == "" {
			if m := recordTime.FindSubmatch(line); m != nil {
				records.first = string(m[1])
			}
		}
	})
	out.Close() // stops read if the scan failed
	records.marked, records.begins = marked.lines, len(started.lines) > 0
	if len(left.lines) > 0 {
		_, records.older, _ = strings.Cut(left.lines[0], truncationMarker)
	}
	return records, err
}

// checkRecords verifies that the records contain no secret, and that each device logged the canary with the HMAC
// that Vault computes for it. A filtered device may omit the canary if another device logged it.
func checkRecords(all []recordsOf, m mark) error {
	var words []string
	seen := map[string]bool{} // devices that logged the canary
	for _, rec := range all {
		words = append(words, rec.leaks(rec.place())...)
		for _, line := range rec.marked {
			if hash := m.hmac[rec.device]; hash != "" && strings.Contains(line, hash) {
				seen[rec.device] = true
			}
		}
	}
	if len(words) > 0 {
		return fmt.Errorf("the audit log contains plaintext secrets: %s; it must contain only their HMACs (audit/index.mdx)", strings.Join(words, "; "))
	}
	for _, rec := range all {
		if !seen[rec.device] && (!m.partial[rec.device] || len(seen) == 0) {
			return fmt.Errorf("audit device %s did not log the canary request with its HMAC on any pod: %w", rec.device, errGap)
		}
	}
	return nil
}
