package target

import (
	"testing"
	"time"
)

func TestLock(t *testing.T) {
	for name, c := range map[string]struct {
		traits Traits
		want   Lock
	}{
		"raft":             {Traits{Storage: "raft", HAStorage: "raft"}, Lock{}},
		"standalone":       {Traits{Storage: "file", Standalone: true}, Lock{}},
		"not known":        {Traits{Storage: "s3"}, Lock{}},
		"PostgreSQL":       {Traits{HAStorage: "postgresql"}, Lock{20 * time.Second, time.Second}},
		"a bucket":         {Traits{HAStorage: "gcs"}, Lock{25 * time.Second, 5 * time.Second}},
		"Consul":           {Traits{HAStorage: "consul"}, Lock{50 * time.Second, 0}},
		"Consul, TTL 60 s": {Traits{HAStorage: "consul", LockTTL: time.Minute}, Lock{140 * time.Second, 0}},
		"Consul, TTL 10 s": {Traits{HAStorage: "consul", LockTTL: 10 * time.Second}, Lock{40 * time.Second, 0}},
		"etcd, TTL 60 s":   {Traits{HAStorage: "etcd", LockTTL: time.Minute}, Lock{65 * time.Second, 0}},
	} {
		if got := c.traits.Lock(); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestLockTTL(t *testing.T) {
	for text, want := range map[string]time.Duration{
		`storage "consul" { session_ttl = "30s" }`:                                      30 * time.Second,
		`storage "consul" { path = "vault" }`:                                           0,
		`storage "consul" { session_ttl = "soon" }`:                                     0,
		`storage "s3" {}` + "\n" + `ha_storage "consul" { session_ttl = "20s" }`:        20 * time.Second,
		`storage "consul" { session_ttl = "30s" }` + "\n" + `ha_storage "consul" {}`:    0,
		`storage "etcd" { lock_timeout = "30s" }` + "\n" + `ha_storage "postgresql" {}`: 0,
	} {
		var s settings
		if err := s.read("vault.hcl", text); err != nil {
			t.Fatal(err)
		}
		traits := Traits{HAStorage: "consul"}
		if detectLock(&traits, s); traits.LockTTL != want {
			t.Errorf("%s: %s, want %s", text, traits.LockTTL, want)
		}
	}
}
