package target

import (
	"strings"
	"time"
)

// Lock describes the HA lock of storage other than Raft, which determines how soon a standby takes over. The
// durations come from the source of Vault 1.21, rounded up.
type Lock struct {
	// Life is the longest time until another pod acquires the lock of a dead pod.
	Life time.Duration
	// Notice is the longest time until other pods notice that the lock was released.
	Notice time.Duration
}

// lockTTL is the default time for which every storage backend keeps a lock that is not renewed.
const lockTTL = 15 * time.Second

// locks has the timings of the known storage backends. Any other backend is treated as the slowest one that polls.
var locks = map[string]Lock{
	// These notify the waiting pods.
	"etcd": {20 * time.Second, 0}, "mysql": {20 * time.Second, 0}, "zookeeper": {20 * time.Second, 0},
	// The waiting pods poll these every second.
	"cockroachdb": {20 * time.Second, time.Second},
	"dynamodb":    {20 * time.Second, time.Second},
	"postgresql":  {20 * time.Second, time.Second},
	// Consul may take twice the TTL to invalidate a session, holds its locks for another 15 s (lock-delay), and is
	// then polled every 5 s.
	consulStorage: {50 * time.Second, 0},
}

var slowestLock = Lock{25 * time.Second, 5 * time.Second}

const consulStorage = "consul"

// Lock returns the timing of the HA lock. It is zero with Raft, without high availability, or if the HA storage is
// unknown.
func (t Traits) Lock() Lock {
	if t.Standalone || t.HAStorage == "" || t.HAStorage == raftStorage {
		return Lock{}
	}
	lock, known := locks[t.HAStorage]
	if !known {
		lock = slowestLock
	}
	if t.LockTTL > 0 {
		longer := t.LockTTL - lockTTL
		if t.HAStorage == consulStorage {
			longer *= 2
		}
		lock.Life += longer
	}
	return lock
}

// detectLock reads the TTL of the HA lock from the configuration. It is configurable only for Consul and etcd.
func detectLock(to *Traits, s settings) {
	setting := map[string]string{consulStorage: "session_ttl", "etcd": "lock_timeout"}[to.HAStorage]
	stanzas := s.HAStorage
	if len(stanzas) == 0 {
		stanzas = s.Storage
	}
	for _, one := range stanzas.OfType(to.HAStorage) {
		if ttl, err := time.ParseDuration(strings.TrimSpace(one.Attributes[setting])); err == nil && ttl > 0 {
			to.LockTTL = ttl
		}
	}
}
