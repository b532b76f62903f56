package fence

import (
	"context"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
)

// connectEvery puts several failures into each window of the alert VaultLabelAPICutOff, which is one minute.
const connectEvery = 15 * time.Second

// WatchConnectivity counts each failure of connect as a failed call, until ctx is done. Idle rounds keep one connection
// alive, so they would not notice that new ones are blocked. A failover needs new ones.
func (f *Fence) WatchConnectivity(ctx context.Context, connect func(context.Context) error) {
	for failing := false; ctx.Err() == nil; delay.Sleep(ctx, connectEvery) {
		err := connect(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			f.o.Board.LabelFailed(kube.Kind(err))
		}
		if err != nil && !failing {
			f.o.Log.Warn("cannot connect to the API server, so clients might not find this pod after a failover", "pod", f.o.Pod,
				"why", err.Error(), "remedy", problem{kind: kube.Kind(err)}.remediation())
		}
		failing = err != nil
	}
}
