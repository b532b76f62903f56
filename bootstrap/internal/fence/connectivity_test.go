package fence

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/kube"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

func TestBlockedConnectionsKeepTheAlertFiring(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, board := NewWithT(t), status.NewBoard("vault-0")
		var log strings.Builder
		f := Fence{o: Options{Board: board, Log: slog.New(slog.NewTextHandler(&log, nil))}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute-time.Second)
		defer cancel()
		f.WatchConnectivity(ctx, func(context.Context) error { return kube.ErrUnavailable })
		g.Expect(board.Past().Counts).To(HaveKeyWithValue("label_errors_total", map[string]int{"unavailable": 4}))
		g.Expect(strings.Count(log.String(), "NetworkPolicy")).To(Equal(1))
	})
}
