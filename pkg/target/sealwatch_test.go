package target

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestWatchSeal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := 0
		queryStatus := func(context.Context) (*api.SealStatusResponse, error) {
			switch n++; {
			case n <= 2:
				return nil, errors.New("connection refused")
			case n <= 5:
				return &api.SealStatusResponse{Initialized: true, Sealed: true}, nil
			}
			return &api.SealStatusResponse{Initialized: true}, nil
		}
		looks, err := watchSeal(t.Context(), time.Second, queryStatus, SealObservation.Open)
		testutil.Must(t, err)
		if len(looks) != 6 || !looks[4].Sealed() || looks[1].Sealed() || looks[1].Open() {
			t.Errorf("%d observations %v, want 6: two refused, three sealed, one unsealed", len(looks), looks)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		looks, err = watchSeal(ctx, time.Second, queryStatus, func(SealObservation) bool { return false })
		if err == nil || len(looks) == 0 || !strings.Contains(err.Error(), "sealed=false") {
			t.Errorf("after the timeout: %d observations, error %v; want the last observation in it", len(looks), err)
		}
	})
}

func TestWatchSealOfAPodThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		looks, err := watchSeal(ctx, time.Second, func(ctx context.Context) (*api.SealStatusResponse, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}, SealObservation.Open)
		if !errors.Is(err, context.DeadlineExceeded) || len(looks) != 2 || looks[0].Err == nil {
			t.Errorf("%d observations, error %v; want two without a response", len(looks), err)
		}
	})
}

func TestAnUninitializedVaultIsNeitherSealedNorUnsealed(t *testing.T) {
	empty := SealObservation{Status: &api.SealStatusResponse{Sealed: true}} // a Vault without data
	if empty.Sealed() || empty.Open() {
		t.Error("an uninitialized Vault counts as sealed or unsealed")
	}
}
