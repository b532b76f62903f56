package snapshot

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
)

const day = 24 * time.Hour

// addDays adds a snapshot for each of the last days, and returns their names, oldest first.
func (b *bench) addDays(days int) (names []string) {
	for i := range days {
		names = append(names, b.add(time.Now().Add(time.Duration(i-days)*day), uint64(i)))
	}
	return names
}

func TestSnapshotsReachBackKeepDays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, b := NewWithT(t), newBench(t, 4)
		b.taker.KeepDays = 30
		var midnights, all []string
		for i := range 35 * 4 { // the test's clock starts at midnight
			done, err := b.taker.Take(t.Context())
			g.Expect(err).NotTo(HaveOccurred())
			all = append(all, done.Name)
			if i%4 == 0 {
				midnights = append(midnights, done.Name)
			}
			time.Sleep(6 * time.Hour)
		}
		g.Expect(b.names()).To(Equal(slices.Concat(midnights[4:34], all[len(all)-4:])))
	})
}

func TestDailySnapshotsSurviveALongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, b := NewWithT(t), newBench(t, 1)
		b.taker.KeepDays = 30
		old := b.addDays(3)
		time.Sleep(100 * day)
		done, err := b.taker.Take(t.Context())
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(b.names()).To(Equal(append(old, done.Name)))
	})
}

// A volume that was sized only for the recent snapshots must keep getting new ones.
func TestAFullVolumeLosesOnlyItsOldestDailySnapshots(t *testing.T) {
	g, b := NewWithT(t), newBench(t, 2)
	b.taker.KeepDays = 30
	old := b.addDays(6)
	b.taker.Store = &crammed{Store: b.store, room: 5}
	done, err := b.taker.Take(t.Context())
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(b.names()).To(Equal(append(old[2:], done.Name)))
	g.Expect(b.log.String()).To(ContainSubstring("SNAPSHOT_KEEP_DAYS"))
}
