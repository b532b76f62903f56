//go:build e2e && linux

package robustness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// pod is an ordinal of the StatefulSet. It keeps its address and its volume when the pod is replaced.
type pod struct {
	w        *world
	d        *deployment
	name, ip string

	lifecycle sync.Mutex
	wanted    bool // the StatefulSet recreates the pod
	sandbox   atomic.Pointer[sandbox]
	ready     atomic.Bool
}

func (p *pod) String() string { return p.d.id + "/" + p.name }

func (p *pod) id() string { return p.d.id + "-" + p.name }

func (p *pod) path(elements ...string) string {
	return filepath.Join(p.d.dir, p.name, filepath.Join(elements...))
}

// volume returns the directory of one of the pod's volumes.
func (p *pod) volume(name string) string {
	for _, v := range p.d.set.Spec.Template.Spec.Volumes {
		switch {
		case v.Name != name:
		case v.EmptyDir != nil:
			return p.path("ephemeral", name)
		case v.HostPath != nil:
			return v.HostPath.Path
		default:
			return filepath.Join(p.d.dir, name)
		}
	}
	return p.path(name)
}

// newVolume replaces the data volume. It is small, so that a fault can fill it.
func (p *pod) newVolume() {
	data := p.volume("data")
	_ = unix.Unmount(data, unix.MNT_DETACH) // fails for the first one
	p.w.ok(errors.Join(os.MkdirAll(data, 0o700), unix.Mount("tmpfs", data, "tmpfs", 0, "size=128m")))
}

// container returns nil while the pod does not exist.
func (p *pod) container(name string) *container {
	s := p.sandbox.Load()
	if s == nil {
		return nil
	}
	return s.containers[name]
}

func (p *pod) start() {
	p.lifecycle.Lock()
	defer p.lifecycle.Unlock()
	p.wanted = true
	p.create()
}

func (p *pod) powerOff() {
	p.lifecycle.Lock()
	defer p.lifecycle.Unlock()
	p.wanted = false
	p.destroy(false)
}

// replace deletes the pod, and returns when the StatefulSet has created the next one.
func (p *pod) replace() {
	p.lifecycle.Lock()
	defer p.lifecycle.Unlock()
	if p.wanted {
		p.destroy(true)
		p.create()
	}
}

func (p *pod) replaceWithVolume() {
	p.powerOff()
	p.newVolume()
	p.start()
}

func (p *pod) probeReadiness(ctx context.Context) {
	probe := p.d.sidecarSpec().ReadinessProbe
	for failures := int32(0); ctx.Err() == nil; delay.Sleep(ctx, time.Duration(probe.PeriodSeconds)*time.Second) {
		failures++
		if p.get(ctx, probe.HTTPGet.Path, &struct{}{}) == nil {
			failures = 0
			p.ready.Store(true)
		} else if failures >= probe.FailureThreshold {
			p.ready.Store(false)
		}
	}
}

// get decodes a response of the sidecar.
func (p *pod) get(ctx context.Context, path string, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+p.ip+":8210"+path, nil)
	if err != nil {
		return err
	}
	response, err := p.d.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	err = json.NewDecoder(response.Body).Decode(into)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s of %s: %s", path, p, response.Status)
	}
	return err
}

// status has the error as its cause if the sidecar does not respond.
func (p *pod) status() (s status.Status) {
	err := p.get(context.Background(), "/status", &s)
	if err != nil {
		s.Why = err.Error()
	}
	return s
}
