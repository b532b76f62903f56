package ops

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

func TestASlowReadIsNotAMissingRecord(t *testing.T) {
	for name, c := range map[string]struct {
		readTakes, appearsAfter time.Duration
		want                    error
	}{
		"slow read":                 {2 * recordedWithin, 0, nil},
		"slow read, started early":  {2 * recordedWithin, time.Second, nil},
		"missing record":            {time.Millisecond, 2 * recordedWithin, errTimedOut},
		"missing record, slow read": {2 * recordedWithin, time.Hour, errTimedOut},
		"read hangs":                {time.Hour, 0, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := new(auditLoss).await(t.Context(), func(ctx context.Context) (bool, error) {
				found := time.Since(began) >= c.appearsAfter
				select {
				case <-time.After(c.readTakes):
					return found, nil
				case <-ctx.Done():
					return false, ctx.Err()
				}
			})
			if !errors.Is(err, c.want) {
				t.Errorf("%s: %v, want %v", name, err, c.want)
			}
		})
	}
}

func TestCanaryMustBeLogged(t *testing.T) {
	for want, c := range map[string]canaryRequest{
		"": {devices: 2},
		"failed although 2 audit devices were working":                     {devices: 2, err: errors.New("status 500")},
		"audit device file (file /audit.log) of pod vault-0 has no record": {missingFrom: new(fileDevice("file", "/audit.log"))},
	} {
		err := match(t, c, (&auditLoss{pod: "vault-0"}).beLogged(""))
		if conformance.IsFailure(err) != (want != "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
