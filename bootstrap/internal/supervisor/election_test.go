package supervisor

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

var (
	raftListener = socket{localPort: 8201, listening: true}
	fromLeader   = socket{localPort: 8201, remotePort: 40000}
)

// follow polls for a while. The leader's connection has data until silentFrom.
func (f *fake) follow(w *follower, duration time.Duration, silentFrom time.Time) {
	for end := time.Now().Add(duration); time.Now().Before(end); time.Sleep(contactPoll) {
		for i := range f.connections {
			f.connections[i].idle = max(0, time.Since(silentFrom))
		}
		f.Expect(w.poll()).To(Succeed())
	}
}

func TestWhenAStandbyReloadsForAnElection(t *testing.T) {
	for name, c := range map[string]struct {
		change     func(*fake)
		silent     bool
		reloads    int
		leaderless bool
	}{
		"the leader is healthy": {change: func(*fake) {}},
		"the leader is frozen":  {change: func(*fake) {}, silent: true, reloads: 2 * cycles, leaderless: true},
		"the leader has crashed": {
			change: func(f *fake) { f.connections = []socket{raftListener} }, reloads: 2 * cycles, leaderless: true,
		},
		"Vault is sealed":   {change: func(f *fake) { f.connections = nil }},
		"Vault is active":   {change: func(f *fake) { f.setRole(true) }, silent: true},
		"Vault is stopping": {change: func(f *fake) { f.update(func(s *control.State) { s.Process.StoppingSince = time.Now() }) }, silent: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, never := newFake(t), time.Now().Add(time.Hour)
				original, w := f.read(configFile), &follower{container: f.container}
				f.connections = []socket{raftListener, fromLeader}
				f.follow(w, time.Second, never)
				c.change(f)
				silentFrom := never
				if c.silent {
					silentFrom = time.Now()
				}
				f.follow(w, time.Minute, silentFrom)
				f.Expect(f.signals).To(HaveLen(c.reloads))
				f.Expect(f.read(configFile)).To(Equal(original))
				f.Expect(f.control.State().Process.LeaderlessSince.IsZero()).To(Equal(!c.leaderless))

				f.connections = []socket{raftListener, fromLeader}
				f.follow(w, time.Second, never)
				f.Expect(f.control.State().Process.LeaderlessSince).To(BeZero())
			})
		})
	}
}

func TestTheTimeoutIsRestoredWhenItExpiresAndIsNeverShortened(t *testing.T) {
	for setting, timeout := range map[string]time.Duration{`"1"`: time.Second, `3 # patched`: 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(t)
			original := "  performance_multiplier = " + setting + "\n"
			f.write(configFile, original)
			var restored []time.Time
			f.kill = func(int, unix.Signal) error {
				f.Expect(f.multiplier()).To(BeNumerically(">=", timeout.Seconds()))
				if f.read(configFile) == original {
					restored = append(restored, time.Now())
				}
				return nil
			}
			f.connections = []socket{raftListener, fromLeader}
			silentFrom := time.Now().Add(time.Second)
			f.follow(&follower{container: f.container}, time.Minute, silentFrom)
			f.Expect(restored).To(HaveLen(cycles))
			f.Expect(restored[0].Sub(silentFrom) - timeout).To(And(BeNumerically(">", 0), BeNumerically("<=", slot*slots)))
			f.Expect(restored[0].Sub(restored[0].Truncate(slot*slots))).To(Equal(slot), "the slot of vault-1")
		})
	}
}

func TestAPeerWithoutItsSidecarChecksItsTimerFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		var reloads []time.Time
		f.kill = func(int, unix.Signal) error { reloads = append(reloads, time.Now()); return nil }
		f.Expect(f.control.SetPeerAlone()).To(Succeed())
		f.connections = []socket{raftListener, fromLeader}
		silentFrom := time.Now().Add(time.Second)
		f.follow(&follower{container: f.container}, time.Minute, silentFrom)
		f.Expect(reloads[1]).To(BeTemporally("~", silentFrom.Add(time.Second+giveWay+slot*slots/2), slot*slots/2))
	})
}

func TestTheKernelReportsTheLastContact(t *testing.T) {
	f := newFake(t)
	f.sockets = readSockets
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	f.Expect(err).NotTo(HaveOccurred())
	defer listener.Close()
	f.env["VAULT_CLUSTER_ADDR"] = "https://" + listener.Addr().String()
	f.Expect(f.raftPort()).To(Equal(netip.MustParseAddrPort(listener.Addr().String()).Port()))
	contact, unsealed := f.lastContact()
	f.Expect(unsealed).To(BeTrue())
	f.Expect(contact).To(BeZero())

	leader, err := net.Dial("tcp", listener.Addr().String())
	f.Expect(err).NotTo(HaveOccurred())
	defer leader.Close()
	sent := time.Now()
	f.Expect(strings.NewReader("heartbeat").WriteTo(leader)).Error().NotTo(HaveOccurred())
	contact, _ = f.lastContact()
	f.Expect(contact).To(BeTemporally(">", sent.Add(-inContact)))
}
