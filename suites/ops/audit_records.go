package ops

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// auditReader reads the audit records of one pod.
type auditReader struct {
	target *target.Target
	pod    string
	since  time.Time // older records may be omitted; zero reads all records
}

// errUnreadableDevice means that the runner cannot read the device's destination.
var errUnreadableDevice = errors.New("vaultproof cannot read this device's records")

// tailBytes is how much of a file is read when only the latest records are needed.
const tailBytes = 4 << 20

// maxAuditBytes limits the bytes read per device and pod. Months of records cannot be read within the check's timeout.
const maxAuditBytes = 512 << 20

// truncationMarker precedes the name of the first file that was omitted because of maxAuditBytes.
const truncationMarker = "vaultproof read no further: "

const (
	// latestScript prints the last $4 bytes of the file $1 and of its newest rotated copy, because the file may have
	// just been rotated. $2 and $3 are as in allRecordsScript.
	latestScript = `size=$4
latest() {
  last=
  for f in "$@"; do
    if [ -e "$f" ] && { [ -z "$last" ] || [ "$f" -nt "$last" ]; }; then last=$f; fi
  done
  [ -z "$last" ] || tail -c "$size" -- "$last"
}
latest "$1"[._-]* && latest ${3:+"$2"[._-]*"$3"*} && latest "$1"`
	// allRecordsScript prints the file $1 and its rotated copies, up to $4 bytes in total. It reads the newest first,
	// so a concurrent rotation causes a file to be read twice rather than skipped. A rotated copy has a numeric or date
	// suffix (audit.log.1, audit.log-20261221), or a date between the base name $2 and the extension $3. At the size
	// limit, the script prints $5 and the name of the next file. A missing file is not an error, because a pod that
	// was never active has none. An unreadable file is an error.
	allRecordsScript = `file=$1 room=$4 word=$5
for f in "$1"[._-]* ${3:+"$2"[._-]*"$3"*}; do [ ! -e "$f" ] || set -- "$@" "$f"; done
shift 5
end() { printf '\n%s%s\n' "$word" "$1"; exit 0; }
if [ -e "$file" ]; then
  tail -c "$room" -- "$file" && size=$(wc -c <"$file") || exit 1
  [ "$size" -le "$room" ] || end "$file"
  room=$((room - size))
fi
[ $# -gt 0 ] || exit 0
rotated=$(ls -td -- "$@" 2>/dev/null)
[ -n "$rotated" ] || exit 1
printf '%s\n' "$rotated" | while IFS= read -r f; do
  size=$(wc -c <"$f") || size=0
  case $f in *.gz | *.zst) size=$((size * 10)) ;; esac # as it is searched
  room=$((room - size))
  [ "$room" -ge 0 ] || end "$f"
  cat -- "$f" || exit 1
done`
)

// scriptArgs returns the file's path, the path without its extension, and the extension.
func scriptArgs(file string) []string {
	extension := path.Ext(file)
	return []string{file, strings.TrimSuffix(file, extension), extension}
}

// read streams a device's records to w, from its file and rotated copies or from the current and previous logs of
// the Vault container.
func (j auditReader) read(ctx context.Context, d device, w io.Writer) error {
	switch {
	case d.stdout() && !j.since.IsZero():
		return j.containerLog(ctx, w, false)
	case d.stdout():
		err := j.containerLog(ctx, w, true)
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsBadRequest(err) { // these mean that there is no previous container
			return err
		}
		return j.containerLog(ctx, w, false)
	case d.file() != "" && !j.since.IsZero():
		return command{script: latestScript, args: append(scriptArgs(d.file()), strconv.Itoa(tailBytes)), stdout: w}.run(ctx, j.target, j.pod)
	case d.file() != "":
		return command{script: allRecordsScript, args: append(scriptArgs(d.file()), strconv.Itoa(maxAuditBytes), truncationMarker), stdout: w}.run(ctx, j.target, j.pod)
	}
	return errUnreadableDevice
}

// begins returns the timestamp of the first available line of the container's log. The kubelet serves only the newest
// file and rotates it every 10 MB, which takes half a minute on a busy Vault that audits to stdout.
func (j auditReader) begins(ctx context.Context) (time.Time, error) {
	some := int64(len(time.RFC3339Nano))
	raw, err := j.target.Client.CoreV1().Pods(j.target.Namespace).
		GetLogs(j.pod, &corev1.PodLogOptions{Container: j.target.Container, Timestamps: true, LimitBytes: &some}).DoRaw(ctx)
	if err != nil {
		return time.Time{}, fmt.Errorf("reading the first line of the log of container %s in pod %s: %w", j.target.Container, j.pod, err)
	}
	stamp, _, _ := strings.Cut(string(raw), " ")
	at, err := time.Parse(time.RFC3339Nano, stamp)
	if err != nil {
		return time.Time{}, fmt.Errorf("the log of container %s in pod %s does not start with a timestamp: %w", j.target.Container, j.pod, err)
	}
	return at, nil
}

// containerLog streams the Vault container's log to w. The kubelet serves only the newest log file.
func (j auditReader) containerLog(ctx context.Context, w io.Writer, previous bool) error {
	options := &corev1.PodLogOptions{Container: j.target.Container, Previous: previous}
	if !j.since.IsZero() {
		since := metav1.NewTime(j.since)
		options.SinceTime = &since
	}
	stream, err := j.target.Client.CoreV1().Pods(j.target.Namespace).GetLogs(j.pod, options).Stream(ctx)
	if err != nil {
		return fmt.Errorf("opening the log of container %s in pod %s: %w", j.target.Container, j.pod, err)
	}
	defer stream.Close()
	if _, err := io.Copy(w, stream); err != nil {
		return fmt.Errorf("reading the log of container %s in pod %s: %w", j.target.Container, j.pod, err)
	}
	return nil
}
