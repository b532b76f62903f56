package main

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"log"
	"net"
	"sync/atomic"
	"time"
)

// rotationVariants differ in which value they serve after a rotation or a failed read.
var rotationVariants = map[string]func(*client){
	// It is correct: it serves the previous key next to the current one, so that older signatures stay valid.
	"key-ring": func(c *client) {
		k := newCache(c)
		var ring atomic.Pointer[[]string]
		c.body = func() string {
			text, _ := json.Marshal(map[string][]string{"keys": *ring.Load()})
			return string(text)
		}
		c.start = func() error {
			untilDone(c.logInAndRenew)
			untilDone(k.refresh)
			ring.Store(&[]string{k.value()})
			go func() {
				for range time.Tick(time.Second) {
					previous := k.value()
					_ = k.refresh() // an error keeps the cached key
					if k.value() != previous {
						ring.Store(&[]string{k.value(), previous})
					}
				}
			}()
			return nil
		}
	},
	// After a failed read, it falls back to the value from its start, which a rotation has since replaced.
	"first-value": func(c *client) {
		k := newCache(c)
		var first atomic.Pointer[string]
		start := k.refreshEvery(time.Second, func() bool {
			k.key.Store(first.Load())
			return true
		})
		c.start = func() error {
			err := start()
			first.Store(k.key.Load())
			return err
		}
	},
	// It serves a Basic authorization header, and uses a default password if Vault is down when it starts.
	"default-password": func(c *client) {
		k := newCache(c)
		c.body = func() string { return "Basic " + base64.StdEncoding.EncodeToString([]byte("shop:"+k.value())) }
		start := k.refreshEvery(time.Second, func() bool { return true })
		c.start = func() error {
			err := k.readOnce()
			// A new pod's packets are dropped until its NetworkPolicies apply, which is not an outage of Vault.
			for attempt := 0; attempt < 10 && timedOut(err); attempt++ {
				log.Print(err)
				err = k.readOnce()
			}
			if err == nil {
				return start()
			}
			log.Printf("using the default password: %v", err)
			k.key.Store(new("changeme"))
			return nil
		}
	},
}

func timedOut(err error) bool {
	netErr, ok := errors.AsType[net.Error](err)
	return ok && netErr.Timeout()
}
