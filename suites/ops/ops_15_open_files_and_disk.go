package ops

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const (
	// minOpenFiles is the limit at which `vault operator diagnose` warns. Each client uses a file descriptor.
	minOpenFiles = 1024
	// maxDiskUsage is the usage above which diagnose considers a disk full. minFreeBytes applies to large disks.
	maxDiskUsage = 0.95
	minFreeBytes = 1 << 30
)

// usageScript prints the limits and usage of Vault's process, which is not always the first of its container. Its
// arguments are folders, then "--", then audit files. For each folder it prints the usage of its disk in KiB and inodes.
// For each audit file it prints the KiB without and with rotated copies, the time of the first record, and the KiB of
// its directory.
const usageScript = `
for dir in /proc/[0-9]*; do
  read -r name < "$dir/comm" || continue
  if [ "$name" = vault ] || [ "$name" = bao ]; then
    # A probe's "vault status" has the same name.
    case "$(tr '\0' ' ' < "$dir/cmdline")" in *" server "*) ;; *) continue ;; esac
    grep "^Max open files" "$dir/limits"
    echo "open $(ls "$dir/fd" | wc -l)"
    grep "^RssAnon:" "$dir/status"
    # The container's value applies if the process has its own capabilities, which hide its environment.
    tr '\0' '\n' < "$dir/environ" | grep "^GOMEMLIMIT=" || echo "GOMEMLIMIT=$GOMEMLIMIT"
    break
  fi
done 2>/dev/null
while [ "$1" != -- ]; do
  echo "== $1"
  df -Pk "$1" | tail -n 1
  echo "inodes $(df -Pi "$1" 2>/dev/null | tail -n 1)"
  shift
done
shift
for file; do
  [ -f "$file" ] || continue
  first=$(head -n 1 "$file" | sed -n 's/.*"time":"\([0-9][-0-9T:.+Z]*\)".*/\1/p')
  echo "audit $(du -k "$file" | cut -f 1) $(du -ck "$file"* | tail -n 1 | cut -f 1) ${first:--} $file"
  echo "directory $(du -skx "${file%/*}" | cut -f 1)"
done 2>/dev/null
true`

var (
	lowFileLimit = conformance.Cause{ID: "low-open-file-limit", Legacy: true}
	diskFull     = conformance.Cause{ID: "disk-full", Legacy: true}
	nearEviction = conformance.Cause{ID: "near-eviction-limit", Fix: "Rotate the audit log, or write it to a PVC or to standard output."}
	noInodes     = conformance.Cause{ID: "no-inodes", Legacy: true}
)

var ops15 = conformance.Check{
	ID: "OPS-15", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "Vault has enough file descriptors and disk space",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "Vault's open file limit is above 1024, and its data and audit log volumes have free space",
	Source:    "vault operator diagnose, open file limit and disk usage checks",
	Observe: "in the Vault container, reads Max open files from /proc/PID/limits and runs df on the data directory (raft or file storage) and the audit log directories; fails at the thresholds of vault operator diagnose and at 85% of an emptyDir's sizeLimit or the ephemeral-storage limit, and warns earlier about disk space, inodes, open files, memory, a live heap above 70% of GOMEMLIMIT (from sys/metrics on the active pod), and an audit file whose growth will fill its volume within 30 days. " +
		"A volume on the node's shared disk gets its warning at 90%. A volume's growth is projected only for an audit " +
		"file that is not rotated. Kubernetes keeps only a container's last exit, and nothing of a deleted pod, so " +
		"earlier OOM kills are missed",
	Timeout: conformance.DefaultTimeout + heapTimeout,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Vault is low on file descriptors or disk space",
		Impact:  "Vault stops serving requests when it cannot open a file or write to disk.",
		Fix:     "Raise the open file limit, expand the volume, and rotate the audit log.",
	},
}

var _ = conformance.Assert(ops15, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	exec := target.Permission{Verb: "create", Resource: "pods", Subresource: "exec", Namespace: r.Target.Namespace}
	if err := r.Requires(ctx, "the open file limit and disk space in the Vault container", exec); err != nil {
		return err
	}
	r.By("locating the data and audit directories")
	folders, err := dataFolderOf(ctx, r.Target, r.Traits)
	if err != nil && !errors.Is(err, target.ErrDataUnseen) {
		return r.ObservationError(err)
	}
	readErrors := []error{err}
	var forecast assess.Result
	files, err := auditFiles(ctx, r.Target)
	forecast.Unchecked("the volumes of audit devices", err)
	for _, file := range files {
		if folder := path.Dir(file); !slices.Contains(folders, folder) {
			folders = append(folders, folder)
		}
	}
	if len(folders) == 0 {
		r.PassesAs("Vault has enough file descriptors")
	}

	r.By("reading the limits and usage in each pod")
	pods := requirePods(ctx, g, r)
	var defects []error
	nearGoLimit := map[string]int64{} // GOMEMLIMIT by pod
	for _, p := range pods {
		var out bytes.Buffer
		err := command{script: usageScript, args: slices.Concat(folders, []string{"--"}, files), stdout: &out}.run(ctx, r.Target, p.Name)
		if err != nil && strings.Contains(err.Error(), "executable file not found") {
			return r.Skip("cannot check the open file limit and disk space: the Vault container has no shell")
		}
		var seen resourceUsage
		if err == nil {
			seen, err = parseUsage(out.String())
		}
		if err != nil {
			readErrors = append(readErrors, fmt.Errorf("checking the open file limit and disk space in pod %s: %w", p.Name, err))
			continue
		}
		defects = append(defects, expectAll(ctx, r, func(g Gomega) { g.Expect(seen).To(haveFileAndDiskHeadroom(p.Name)) }))
		readErrors = append(readErrors, seen.checkAllDisksReported(p.Name))
		forecast.Add(seen.forecast(&p, r.Target.Container, claimSizes(ctx, r.Target, &p), time.Now()))
		if nearsGoLimit(seen.memory, seen.goLimit) {
			nearGoLimit[p.Name] = seen.goLimit
		}
	}
	if len(nearGoLimit) > 0 {
		r.By("measuring the live heap of the active pod")
		forecast.Add(activeHeapForecast(ctx, r, nearGoLimit))
	}
	if err := errors.Join(append(defects, forecast.Record(r))...); err != nil {
		return err
	}
	return r.ObservationError(errors.Join(readErrors...))
})

// dataFolderOf returns the folder of Vault's data, if its pods have one.
func dataFolderOf(ctx context.Context, t *target.Target, traits target.Traits) ([]string, error) {
	if !traits.DataInFolder() {
		return nil, nil
	}
	at, err := t.DataDirectory(ctx)
	if err != nil {
		return nil, err
	}
	return []string{at}, nil
}

// auditFiles returns the paths of all file audit devices that write to a disk.
func auditFiles(ctx context.Context, t *target.Target) ([]string, error) {
	audit, err := t.ReadPrivileged(ctx, "sys/audit")
	if err != nil {
		return nil, err
	}
	var files []string
	for _, entry := range audit.Data {
		fields, _ := entry.(map[string]any)
		file := walk.Fields(fields).Object("options").Text("file_path")
		if strings.Contains(file, "/") && path.Dir(file) != "/dev" && !strings.HasPrefix(file, "/dev/fd/") && !strings.HasPrefix(file, "/proc/") {
			files = append(files, file)
		}
	}
	slices.Sort(files)
	return slices.Compact(files), nil
}

// resourceUsage holds the limits and usage of one Vault process.
type resourceUsage struct {
	files int64 // open file limit; -1 means unlimited
	// open is the number of files that it has open, and memory its anonymous memory in bytes; 0 if unknown.
	open, memory int64
	// goLimit is its GOMEMLIMIT in bytes; 0 if it has none.
	goLimit int64
	disks   []disk
	logs    []auditLog
	// silent lists the directories for which df printed nothing.
	silent []string
}

// disk is a file system, in bytes.
type disk struct {
	// at is its mount point, and folder the directory for which it was read.
	at, folder       string
	size, used, free int64
	// inodes is 0 if the file system has no fixed number of them.
	inodes, freeInodes int64
	// logDirectory is the size of folder if it has an audit file, and podLimit the ephemeral-storage limit.
	logDirectory, podLimit int64
}

// auditLog is the file of an audit device.
type auditLog struct {
	path string
	// size is the file's size in bytes, and withRotated includes its rotated copies.
	size, withRotated int64
	// since is the time of its first record; zero if unknown.
	since time.Time
}

// parseUsage parses the output of usageScript.
func parseUsage(text string) (resourceUsage, error) {
	seen, current := resourceUsage{}, ""
	number := func(field string) int64 { n, _ := strconv.ParseInt(field, 10, 64); return n }
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		switch folder, begins := strings.CutPrefix(line, "== "); {
		case begins:
			current = strings.TrimSpace(folder)
			seen.silent = append(seen.silent, current) // removed when df reports it
		case strings.HasPrefix(line, "open ") && len(fields) == 2:
			seen.open = number(fields[1])
		case strings.HasPrefix(line, "RssAnon:") && len(fields) == 3:
			seen.memory = number(fields[1]) << 10
		case strings.HasPrefix(line, "GOMEMLIMIT="):
			seen.goLimit = parseGoLimit(strings.TrimPrefix(fields[0], "GOMEMLIMIT="))
		case strings.HasPrefix(line, "inodes "):
			if last := len(seen.disks) - 1; len(fields) == 7 && last >= 0 && seen.disks[last].folder == current {
				seen.disks[last].inodes, seen.disks[last].freeInodes = number(fields[2]), number(fields[4])
			}
		case strings.HasPrefix(line, "audit ") && len(fields) >= 5:
			since, _ := time.Parse(time.RFC3339Nano, fields[3])
			seen.logs = append(seen.logs, auditLog{strings.Join(fields[4:], " "), number(fields[1]) << 10, number(fields[2]) << 10, since})
		case strings.HasPrefix(line, "directory ") && len(fields) == 2 && len(seen.logs) > 0:
			for i, d := range seen.disks {
				if d.folder == path.Dir(seen.logs[len(seen.logs)-1].path) {
					seen.disks[i].logDirectory = number(fields[1]) << 10
				}
			}
		case strings.HasPrefix(line, "Max open files") && len(fields) >= 4:
			seen.files = -1
			if fields[3] != "unlimited" {
				n, err := strconv.ParseInt(fields[3], 10, 64)
				if err != nil {
					return seen, fmt.Errorf("cannot parse the open file limit %q", fields[3])
				}
				seen.files = n
			}
		case len(fields) == 6 && strings.HasSuffix(fields[4], "%"):
			size, sizeErr := strconv.ParseInt(fields[1], 10, 64)
			free, freeErr := strconv.ParseInt(fields[3], 10, 64)
			if err := errors.Join(sizeErr, freeErr); err != nil {
				return seen, fmt.Errorf("cannot parse the df output %q: %w", strings.TrimSpace(line), err)
			}
			seen.disks = append(seen.disks, disk{at: fields[5], folder: current, size: size << 10, used: number(fields[2]) << 10, free: free << 10})
			seen.silent = seen.silent[:max(len(seen.silent)-1, 0)]
		}
	}
	if seen.files == 0 {
		return seen, errors.New("no process named vault found")
	}
	return seen, nil
}

// checkAllDisksReported returns an error if df did not report every directory.
func (r resourceUsage) checkAllDisksReported(pod string) error {
	if len(r.silent) == 0 {
		return nil
	}
	return fmt.Errorf("df in pod %s reported no disk usage for %s: check that the directory exists and that the Vault image includes df", pod, strings.Join(r.silent, " and "))
}

// full applies the thresholds of vault operator diagnose.
func (d disk) full() bool {
	return 1-float64(d.free)/float64(max(d.size, 1)) > maxDiskUsage || d.free < minFreeBytes && d.size > 10*minFreeBytes
}

// haveFileAndDiskHeadroom evaluates the open file limit and disk space of one pod.
func haveFileAndDiskHeadroom(pod string) OmegaMatcher {
	return conformance.Matcher(func(seen resourceUsage) error {
		var defects []error
		if seen.files >= 0 && seen.files <= minOpenFiles {
			defects = append(defects, lowFileLimit.Errorf("", "has an open file limit of %d, expected more than %d: each client connection uses a file descriptor; raise the container runtime's limit (LimitNOFILE)", seen.files, minOpenFiles))
		}
		for _, d := range seen.disks {
			if d.full() {
				defects = append(defects, diskFull.Of(d.at).Errorf("", "has %d MiB free of %d MiB at %s: Vault stops when the disk is full; expand the volume or find out what is filling it", d.free>>20, d.size>>20, d.at))
			}
		}
		if len(defects) == 0 {
			return nil
		}
		return fmt.Errorf("Vault in pod %s %w", pod, conformance.Join("; it ", defects...))
	})
}
