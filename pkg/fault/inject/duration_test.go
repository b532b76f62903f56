package inject

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// autopilotVault returns its error for an absence of a minute or more.
type autopilotVault struct {
	DataHolder
	err error
}

func (autopilotVault) Pods(context.Context) ([]corev1.Pod, error) { return nil, nil }

func (v autopilotVault) CheckPeerRemoval(_ context.Context, _ target.Traits, absence time.Duration) error {
	if absence < time.Minute {
		return nil
	}
	return v.err
}

func TestFaultMustEndBeforeAutopilotRemovesThePod(t *testing.T) {
	for _, c := range []struct {
		fault           fault.Fault
		autopilot, want error
	}{
		{&fault.PodDelete{}, target.ErrPeerRemoval, nil},
		{&fault.ProcessStop{Duration: time.Second}, target.ErrPeerRemoval, nil},
		{&fault.ClientPartition{Duration: time.Minute}, target.ErrPeerRemoval, nil},
		{&fault.ZonePartition{Duration: time.Minute}, target.ErrPeerRemoval, fault.ErrUnavailable},
		{&fault.HeldSeal{}, target.ErrPeerRemoval, fault.ErrUnavailable},
		{&fault.NodeDrain{}, target.ErrPeerRemoval, fault.ErrUnavailable},
		{&fault.NodeDrain{}, target.ErrNoPrivilege, fault.ErrUnavailable},
		{&fault.NodeDrain{}, io.EOF, io.EOF},
	} {
		err := CheckData(t.Context(), autopilotVault{err: c.autopilot}, target.Traits{}, c.fault)
		if !errors.Is(err, c.want) {
			t.Errorf("%s with %q: got %v, want %v", c.fault.Kind(), c.autopilot, err, c.want)
		}
	}
}
