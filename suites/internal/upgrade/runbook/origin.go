package runbook

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/base/shell"
)

// OriginSuffix is appended to a snapshot's name for the file with its checksum and origin. Both `upgrade run` and the
// shell commands write and read that file, so it has one "key: value" per line.
const OriginSuffix = ".origin"

const (
	checksumKey = "sha256: "
	savedKey    = "saved: "
	sourceKey   = "source: "
	uidKey      = "statefulset-uid: "
	imageKey    = "rollback-image: "
)

// ErrNoOrigin means that a snapshot has no origin file. Earlier releases and other tools write none.
var ErrNoOrigin = errors.New("its origin is not recorded")

func (v Vault) originLines() []string {
	return []string{sourceKey + v.describe(), uidKey + string(v.UID), imageKey + v.Image}
}

// RecordOrigin writes the origin file of a snapshot that was just saved from this Vault.
func (v Vault) RecordOrigin(snapshot string) error {
	sum, err := checksumOf(snapshot)
	if err != nil {
		return err
	}
	lines := append(v.originLines(), checksumKey+sum, savedKey+time.Now().UTC().Format(time.RFC3339))
	return os.WriteFile(snapshot+OriginSuffix, []byte(strings.Join(lines, "\n")+"\n"), 0o600)
}

// VerifyOrigin returns an error unless a snapshot was saved from the StatefulSet with this UID, and is unchanged.
func VerifyOrigin(snapshot string, uid types.UID) error {
	text, err := os.ReadFile(snapshot + OriginSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return ErrNoOrigin
	}
	if err != nil {
		return err
	}
	lines := strings.Split(string(text), "\n")
	if !slices.Contains(lines, uidKey+string(uid)) {
		return fmt.Errorf("it was saved from another cluster or StatefulSet, according to %s", snapshot+OriginSuffix)
	}
	sum, err := checksumOf(snapshot)
	if err != nil {
		return err
	}
	if !slices.Contains(lines, checksumKey+sum) {
		return fmt.Errorf("it does not match the checksum in %s", snapshot+OriginSuffix)
	}
	return nil
}

func checksumOf(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	return fmt.Sprintf("%x", sum.Sum(nil)), err
}

// recordOriginCommand is RecordOrigin in the shell, for the snapshot "$1".
func (v Vault) recordOriginCommand() string {
	command := `printf '%s\n'`
	for _, line := range v.originLines() {
		command += " " + shell.Quote(line)
	}
	return command + ` "` + checksumKey + `$(checksum < "$1")" "` + savedKey + `$(date -u +%Y-%m-%dT%H:%M:%SZ)"` +
		` > "$1` + OriginSuffix + `"`
}

// defineVerifyOrigin defines a function that refuses a snapshot that changed after it was saved. It requires a
// confirmation for one of unknown origin, of another Vault, or of another upgrade of this Vault.
func (v Vault) defineVerifyOrigin() string {
	has := func(line string) string { return "grep -qxF " + line + ` "$origin"` }
	return subshellFunction("verify_origin",
		`origin="$1`+OriginSuffix+`"`,
		`test -e "$origin" || { confirm_cluster "The origin of $1 is unknown, so it may belong to another Vault."; exit; }`,
		has(`"`+checksumKey+`$(checksum < "$1")"`)+" || "+
			abort("%s does not match the checksum in %s. If you replaced the snapshot on purpose, delete the second file.",
				`"$1"`, `"$origin"`),
		`cat "$origin" >&2`,
		has(shell.Quote(uidKey+string(v.UID)))+" && "+has(shell.Quote(imageKey+v.Image))+
			` || confirm_cluster "$1 was saved from another Vault or for another upgrade."`)
}
