//go:build e2e && linux

package robustness

import (
	"bufio"
	"errors"
	"net"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// injector injects the fault of the current step once.
type injector struct {
	mu    sync.Mutex
	armed *scene
	ended chan struct{} // nil until the fault has begun
}

// scene is where a fault happens.
type scene struct {
	step
	w *world
	// pod runs the operation. A failpoint can be in another pod of its deployment.
	pod *pod
	// pid is the process that waits at the failpoint, or 0.
	pid int
}

// arm prepares the fault of a step whose operation is about to begin in a pod.
func (w *world) arm(s step, p *pod) {
	in := &w.injector
	in.mu.Lock()
	in.armed, in.ended = nil, nil
	if s.fault != nil {
		in.armed = &scene{step: s, w: w, pod: p}
	}
	in.mu.Unlock()
	switch {
	case s.failpoint != "":
	case s.delay == 0:
		w.trigger("", p, 0)
	default:
		p.d.background.Go(func() {
			time.Sleep(s.delay)
			w.trigger("", p, 0)
		})
	}
}

// trigger injects the armed fault if this is its moment.
func (w *world) trigger(failpoint string, p *pod, pid int) {
	in := &w.injector
	in.mu.Lock()
	s := in.armed
	if s == nil || s.failpoint != failpoint || s.pod.d != p.d {
		in.mu.Unlock()
		return
	}
	ended := make(chan struct{})
	in.armed, in.ended = nil, ended
	in.mu.Unlock()
	s.pod, s.pid = p, pid
	w.logf("fault in %s: %s", p, s.fault.name)
	undo := s.fault.inject(*s)
	p.d.background.Go(func() {
		defer close(ended)
		time.Sleep(s.lasts)
		undo()
		w.logf("the fault has ended")
	})
}

// outlastFault waits for the end of a fault that has begun, and reports whether one is still to come.
func (w *world) outlastFault() (pending bool) {
	w.injector.mu.Lock()
	pending, ended := w.injector.armed != nil, w.injector.ended
	w.injector.mu.Unlock()
	if ended != nil {
		<-ended
	}
	return pending
}

// requireFault waits until the step's fault has begun and ended.
func (w *world) requireFault() {
	w.t.Helper()
	w.require("the fault", func() error {
		if w.outlastFault() {
			return errors.New("its moment has not come")
		}
		return nil
	})
}

// serveFailpoints holds each process of a pod at its failpoints, until a fault for that moment has begun.
func (w *world) serveFailpoints(p *pod, listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			lines := bufio.NewScanner(conn)
			if lines.Scan() {
				w.trigger(lines.Text(), p, w.peerOf(conn.(*net.UnixConn)))
			}
		}()
	}
}

func (w *world) peerOf(conn *net.UnixConn) int {
	peer := &unix.Ucred{}
	raw, err := conn.SyscallConn()
	if w.ok(err) {
		w.ok(raw.Control(func(fd uintptr) { peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) }))
		w.ok(err)
	}
	return int(peer.Pid)
}
