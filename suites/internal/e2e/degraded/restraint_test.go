//go:build e2e

package degraded

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/container"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/catalog"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

// shortHold is several times as long as the sidecar takes to react.
func shortHold() time.Duration { return min(*hold, 30*time.Second) }

func TestNoNeedlessFailover(t *testing.T) {
	vault := start(t)
	for name, f := range map[string]vaulttest.Fault{
		"all-disks-slow":       slowAllDisks,
		"standby-stalled-disk": onStandby(catalog.StalledDisk),
		"standby-packet-loss":  onStandby(catalog.PacketLoss),
		"one-broken-link":      breakLinkToStandby,
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			result := vault.Run(t, vaulttest.Scenario{Fault: f, Hold: shortHold()}, nil)
			g.Expect(elections(t, result)).To(BeEmpty())
			g.Expect(result).To(vaulttest.KeepPromises(report.Writes))
		})
	}
	t.Run("frozen-standby", func(t *testing.T) { testFrozenStandby(t, vault) })
}

// Stopping the active Vault would cost the quorum, although the standby's sidecar responds and its pod is Ready. Two of
// three voters are out, so Raft itself may hold an election as they return. The test therefore asks the sidecar.
func testFrozenStandby(t *testing.T, vault *vaulttest.Vault) {
	g := NewWithT(t)
	var before faulttest.State
	stall := func(now faulttest.State) (fault.Fault, error) {
		before = now
		return vaulttest.StallActiveDisk(now)
	}
	leadership := func(ctx context.Context) (status.Leadership, error) {
		var reported struct{ Leadership status.Leadership }
		body, err := sidecar.Get(ctx, before.Vault, before.Active.Pod.Name, statusPort, "/status")
		if err == nil {
			err = json.Unmarshal(body, &reported)
		}
		return reported.Leadership, err
	}
	var whyItStays string
	awaitDiagnosis := func(ctx context.Context) {
		for ; whyItStays == "" && ctx.Err() == nil; time.Sleep(time.Second) {
			reported, _ := leadership(ctx) // the next request follows in a second
			whyItStays = reported.Degraded
		}
	}
	scenario := vaulttest.Scenario{Fault: vaulttest.Overlap(freezeStandby, stall), Hold: shortHold(), During: awaitDiagnosis}
	result := vault.Run(t, scenario, nil)
	g.Expect(whyItStays).NotTo(BeEmpty(), "the sidecar must notice the stalled disk")
	g.Eventually(leadership, "5s").WithContext(t.Context()).Should(HaveField("MovedAt", BeTemporally("<", result.At)))
	g.Expect(result).To(vaulttest.KeepPromises(report.Writes))
}

// standbys returns the pods that are not active, except for one.
func standbys(now faulttest.State, except string) []target.PodState {
	return slices.DeleteFunc(slices.Clone(now.Pods), func(s target.PodState) bool {
		return s.Pod.Name == now.Active.Pod.Name || s.Pod.Name == except
	})
}

func onStandby(kind catalog.Name) vaulttest.Fault {
	return func(now faulttest.State) (fault.Fault, error) {
		return kind.On(now, standbys(now, "")[0], fault.LongestDuration)
	}
}

func breakLinkToStandby(now faulttest.State) (fault.Fault, error) {
	return &fault.ZonePartition{
		Env: now.Faults, Inside: []string{standbys(now, "")[0].Pod.Name}, Outside: []string{now.Active.Pod.Name},
		Duration: fault.LongestDuration,
	}, nil
}

func freezeStandby(now faulttest.State) (fault.Fault, error) {
	return &fault.ProcessStop{Env: now.Faults, Pod: standbys(now, "")[0].Pod.Name, Duration: fault.LongestDuration}, nil
}

// slowAllDisks slows the disk of the active pod last and restores it first, so that it is never the only slow one.
func slowAllDisks(now faulttest.State) (fault.Fault, error) {
	var injected []fault.Injected
	slow := func(ctx context.Context) (string, error) {
		for _, s := range append(standbys(now, ""), now.Active) {
			f, err := catalog.SlowDisk.On(now, s, fault.LongestDuration)
			if err != nil {
				return "", err
			}
			one, err := f.Inject(ctx)
			if err != nil {
				return "", err
			}
			injected = append(injected, one)
		}
		var evidence []string
		for _, one := range injected {
			witness, err := fault.AwaitWitness(ctx, one)
			if err != nil {
				return "", err
			}
			evidence = append(evidence, witness.Evidence)
		}
		return strings.Join(evidence, "; "), nil
	}
	restore := func(ctx context.Context) (err error) {
		for _, one := range slices.Backward(injected) {
			err = errors.Join(err, one.Recover(ctx))
		}
		return err
	}
	return &fault.Func{Name: string(catalog.SlowDisk), Of: "all pods", Do: slow, Undo: restore}, nil
}

func keyStoreAdmin(t *testing.T) secretmanager.AdminClient {
	t.Helper()
	if *custodyAdmin != "" {
		return secretmanager.AdminClient{URL: *custodyAdmin, Token: os.Getenv("VAULTPROOF_CUSTODY_ADMIN_TOKEN")}
	}
	server, err := container.Find(t.Context())
	harness.Must(t, err)
	return server.Admin()
}

// With the setting off, clients are out until the disk recovers, and every pod stays unsealed. The key store stays down
// until the test ends, so Run fails if the sidecar has stopped a Vault that it cannot unseal.
func TestStalledDiskDuringAKeyStoreOutage(t *testing.T) {
	const (
		vaultAccount = "system:serviceaccount:vault:vault"
		// catchUp is how long Vault may need for the requests that queued up.
		catchUp = 5 * time.Second
	)
	g, vault := NewWithT(t), start(t)
	admin := keyStoreAdmin(t)
	harness.Cleanup(t, admin.ClearFaults)
	outage := func(faulttest.State) (fault.Fault, error) {
		return &fault.Func{Name: "key-store-outage", Of: "the key store", Do: func(ctx context.Context) (string, error) {
			secrets := secretmanager.Fault{
				Mode: secretmanager.FaultUnavailable, Principal: vaultAccount, Seconds: fault.LongestDuration.Seconds(),
			}
			kms := secrets
			kms.KMS = true
			return "the server has the faults", admin.AddFaults(ctx, secrets, kms)
		}}, nil
	}
	result := vault.Run(t, vaulttest.Scenario{Fault: vaulttest.Overlap(outage, vaulttest.StallActiveDisk), Hold: shortHold()}, nil)
	g.Expect(result.Vault.Length()).To(BeNumerically("<=", result.Held+catchUp))
	g.Expect(result).To(vaulttest.KeepPromises(report.Writes))
}

// After a move, the quorum depends on the degraded pod as soon as another one fails. With the setting off, clients are
// out for as long as either fault below lasts.
func TestLossOfAPeerAfterAMove(t *testing.T) {
	vault := start(t)
	run := func(t *testing.T, kind catalog.Name) vaulttest.Result {
		var first string // the pod that was active
		degrade := func(now faulttest.State) (fault.Fault, error) {
			first = now.Active.Pod.Name
			return onActivePod[kind](now)
		}
		losePeer := func(now faulttest.State) (fault.Fault, error) {
			peer := standbys(now, first)[0]
			return &fault.ZoneLoss{Env: now.Faults, Zone: peer.Zone, Pods: []string{peer.Pod.Name}, Duration: fault.LongestDuration}, nil
		}
		result := vault.Run(t, vaulttest.Scenario{Fault: vaulttest.Overlap(degrade, losePeer), Hold: shortHold()}, nil)
		g := NewWithT(t)
		g.Expect(elections(t, result)).To(ContainElement(Not(Equal(first))), "leadership must leave %s", first)
		g.Expect(result).To(vaulttest.KeepPromises(report.Writes))
		return result
	}
	// A voter with a stalled disk cannot commit in time, so Vault only has to recover with the disk.
	t.Run(string(catalog.StalledDisk), func(t *testing.T) { run(t, catalog.StalledDisk) })
	// A blocked API port does not keep the pod from voting, so clients must be served despite both faults.
	t.Run(string(catalog.BlockedPort), func(t *testing.T) {
		NewWithT(t).Expect(run(t, catalog.BlockedPort)).To(vaulttest.RecoverWithin(3 * medianLimit))
	})
}

func TestLeadershipDoesNotCircleIfTheSuccessorDegrades(t *testing.T) {
	g, vault := NewWithT(t), start(t)
	both := vaulttest.Overlap(vaulttest.BlockActivePort, vaulttest.BlockActivePort)
	result := vault.Run(t, vaulttest.Scenario{Fault: both, Hold: shortHold()}, nil)
	g.Expect(elections(t, result)).To(HaveLen(1))
	g.Expect(result).To(vaulttest.KeepPromises(report.Writes))
}
