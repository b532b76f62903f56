package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"sync/atomic"
	"time"
)

// cachingVariants serve a secret from their memory.
var cachingVariants = map[string]func(*client){
	// It is correct: it refreshes every 10 s, keeps its value after an error, and serves a fingerprint.
	"fingerprint": func(c *client) {
		k := newCache(c)
		c.start = k.refreshEvery(10*time.Second, func() bool { return true })
		c.body = func() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(k.value()))) }
	},
	// It replaces its secret with an empty value after an error.
	"empty": func(c *client) {
		k := newCache(c)
		c.start = k.refreshEvery(time.Second, func() bool {
			k.key.Store(nil)
			return true
		})
	},
	// It stops refreshing after one error.
	"stale": func(c *client) {
		k := newCache(c)
		c.start = k.refreshEvery(time.Second, func() bool { return false })
	},
	// It serves an empty value until its first read has succeeded.
	"starts-empty": func(c *client) {
		start := newCache(c).refreshEvery(time.Second, func() bool { return true })
		c.start = func() error {
			go untilDone(start)
			return nil
		}
	},
	// It is correct: it reads its secret once, and exits if Vault is out.
	"read-once": func(c *client) {
		k := newCache(c)
		c.start = func() error {
			err := k.readOnce()
			if err != nil {
				log.Fatal(err)
			}
			return nil
		}
	},
	// It tries to read its secret for 10 s, and then keeps running without it.
	"gives-up": func(c *client) {
		k, began := newCache(c), time.Now()
		c.start = func() error {
			if time.Since(began) < 10*time.Second {
				return k.readOnce()
			}
			c.serve = func() error { return errors.New("the secret is not loaded") }
			return nil
		}
	},
}

type cache struct {
	client *client
	key    atomic.Pointer[string]
}

// newCache makes a client respond with the cached key, in JSON.
func newCache(c *client) *cache {
	k := &cache{client: c}
	c.serve = succeed
	c.body = func() string {
		text, _ := json.Marshal(map[string]string{"key": k.value()})
		return string(text)
	}
	return k
}

func (k *cache) value() string {
	key := k.key.Load()
	if key == nil {
		return ""
	}
	return *key
}

func (k *cache) refresh() error {
	secret, err := k.client.kv().Get(context.Background(), "price")
	if err == nil {
		k.key.Store(new(fmt.Sprint(secret.Data["key"])))
	}
	return err
}

func (k *cache) readOnce() error {
	err := k.client.logIn()
	if err != nil {
		return err
	}
	return k.refresh()
}

// refreshEvery returns a client's start function. afterError reports whether the refreshes continue.
func (k *cache) refreshEvery(interval time.Duration, afterError func() bool) func() error {
	return func() error {
		untilDone(k.client.logInAndRenew)
		untilDone(k.refresh)
		go func() {
			for range time.Tick(interval) {
				if k.refresh() != nil && !afterError() {
					return
				}
			}
		}()
		return nil
	}
}
