package size

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// Disk is the size of the active pod's database and the free space on its volume, in bytes.
type Disk struct{ Data, Free int64 }

// diskScript prints both in KiB. Raft's log and snapshots do not count, because they repeat the database.
const diskScript = `cd "$1" || exit
data=.; [ -f vault.db ] && data=vault.db
set -- $(du -sk $data); used=$1
set -- $(df -Pk . | tail -n 1); echo "$used $4"`

// ReadDisk runs a command in the active pod. It returns [target.ErrDataUnseen] if no data directory is known.
func ReadDisk(ctx context.Context, t *target.Target) (Disk, error) {
	active, activeErr := t.Active(ctx)
	dir, dirErr := t.DataDirectory(ctx)
	if err := errors.Join(activeErr, dirErr); err != nil {
		return Disk{}, err
	}
	var out strings.Builder
	var data, free int64
	err := t.Exec(ctx, active.Pod.Name, nil, &out, "sh", "-c", diskScript, "sh", dir)
	if err == nil {
		_, err = fmt.Sscan(out.String(), &data, &free)
	}
	if err != nil {
		return Disk{}, fmt.Errorf("measuring %s in pod %s: %w", dir, active.Pod.Name, err)
	}
	return Disk{Data: data << 10, Free: free << 10}, nil
}
