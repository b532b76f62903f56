package ops

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/storedkeys"
	"github.com/vaultproof/vaultproof/suites/internal/walk"
)

const (
	// reconnectDelay is also the time in which the status of a pod shows that a container has exited.
	reconnectDelay = 3 * time.Second
	// maxOtherStreams limits the open logs of pods that handle no keys, because each takes an inotify instance on its node.
	maxOtherStreams = 20
)

// containerState determines how the log of one run of a container can be read.
type containerState int

const (
	containerRemoved containerState = iota
	containerRunning
	containerExited
	containerPrevious
)

// logFollower scans the logs in Vault's namespace while they are written, because a log is deleted with its pod. An
// open stream also delivers the last lines of a pod that is force-deleted, and avoids a burst of reads during a failover.
type logFollower struct {
	target  *target.Target
	scanner *leak.Scanner
	// following ends when the faults are over, and reading after the final read of each log.
	following, reading         context.Context
	stopFollowing, stopReading context.CancelFunc
	stopWatch                  func() error
	readers                    sync.WaitGroup
	otherStreams               chan struct{}

	mu      sync.Mutex
	states  map[types.UID]map[string]containerState // by pod and container ID
	started map[string]bool                         // by container ID
	others  int                                     // the current readers of pods that handle no keys
	logs    []scanned
	missed  []string // the logs whose end was not read
	failed  []error
}

func followLogs(ctx context.Context, t *target.Target, scanner *leak.Scanner) *logFollower {
	f := &logFollower{
		target: t, scanner: scanner, otherStreams: make(chan struct{}, maxOtherStreams),
		states: map[types.UID]map[string]containerState{}, started: map[string]bool{},
	}
	f.reading, f.stopReading = context.WithCancel(ctx)
	f.following, f.stopFollowing = context.WithCancel(f.reading)
	f.stopWatch = walk.Watch(ctx, "pods", t.Client.CoreV1().Pods(t.Namespace).Watch, f.update)
	return f
}

// stop reads the rest of every log. Afterward the results need no lock.
func (f *logFollower) stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, otherLogsTimeout)
	defer cancel()
	context.AfterFunc(ctx, f.stopReading)
	watchErr := f.stopWatch()
	f.stopFollowing()
	_, listErr := walk.List(ctx, "pods", f.target.Client.CoreV1().Pods(f.target.Namespace).List, metav1.ListOptions{}, func(pod *corev1.Pod) error {
		f.update(pod, false)
		return nil
	})
	f.readers.Wait()
	return errors.Join(append(f.failed, watchErr, listErr)...)
}

// update starts a reader for each run of a container that has none.
func (f *logFollower) update(pod *corev1.Pod, deleted bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if pod.Labels[target.RunLabel] != "" {
		return
	}
	uid, states := pod.UID, map[string]containerState{}
	add := func(container, id string, state containerState) {
		if states[id] = state; id == "" || f.started[id] {
			return
		}
		f.started[id] = true
		source := sourceOf(f.target, pod, container)
		if !source.role.handlesKeys() {
			if f.others >= maxOtherPods {
				f.missed = append(f.missed, source.String())
				return
			}
			f.others++
		}
		f.readers.Go(func() { f.finish(source, f.follow(source, uid, id)) })
	}
	for _, c := range storedkeys.Statuses(pod) {
		if last := c.LastTerminationState.Terminated; last != nil {
			add(c.Name, last.ContainerID, containerPrevious)
		}
		if c.State.Running != nil {
			add(c.Name, c.ContainerID, containerRunning)
		} else if c.State.Terminated != nil {
			add(c.Name, c.ContainerID, containerExited)
		}
	}
	if f.states[uid] = states; deleted {
		delete(f.states, uid)
	}
}

var errLogRemoved = errors.New("the log was removed")

func logRemoved(err error) bool {
	return errors.Is(err, errLogRemoved) || apierrors.IsNotFound(err) || apierrors.IsBadRequest(err)
}

// follow reads one run of a container to its end. It resumes after an interruption, such as that of a node.
func (f *logFollower) follow(source logSource, pod types.UID, id string) error {
	mayStream := source.role.handlesKeys()
	if !mayStream {
		select {
		case f.otherStreams <- struct{}{}:
			defer func() { <-f.otherStreams }()
			mayStream = true
		default: // it is read when the container exits or the faults are over
		}
	}
	options := corev1.PodLogOptions{Container: source.container, Timestamps: true}
	for atEnd := false; ; {
		f.mu.Lock()
		state := f.states[pod][id]
		f.mu.Unlock()
		final := f.following.Err() != nil
		options.Follow, options.Previous = state == containerRunning && !final, state == containerPrevious
		switch {
		case atEnd && state != containerRunning:
			return nil
		case state == containerRemoved:
			return errLogRemoved
		case !options.Follow:
			if err := f.read(f.reading, source, &options); err == nil || final || apierrors.IsForbidden(err) {
				return err
			}
		case mayStream:
			err := f.read(f.following, source, &options)
			if apierrors.IsForbidden(err) {
				return err
			}
			atEnd = err == nil || atEnd && logRemoved(err)
		}
		select {
		case <-f.following.Done():
		case <-time.After(reconnectDelay):
		}
	}
}

// read scans one response, and advances options to its last line.
func (f *logFollower) read(ctx context.Context, source logSource, options *corev1.PodLogOptions) error {
	stream, err := f.target.Client.CoreV1().Pods(f.target.Namespace).GetLogs(source.pod, options).Stream(ctx)
	if err != nil {
		return fmt.Errorf("opening the log of %s: %w", source, err)
	}
	defer stream.Close()
	complete := true
	log, err := source.scan(f.scanner, source.String(), stream, func(line []byte) {
		stamp, _, _ := bytes.Cut(line, []byte(" "))
		var at metav1.Time
		if complete = at.UnmarshalText(stamp) == nil; complete {
			options.SinceTime = &at
		}
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	f.logs = append(f.logs, log)
	if err == nil && !complete { // the kubelet reports an error as a last line without a timestamp
		return errLogRemoved
	}
	return err
}

// finish records why a reader ended. A fault may destroy a log, but one of Vault's that still exists must be readable.
func (f *logFollower) finish(source logSource, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !source.role.handlesKeys() {
		f.others--
	}
	switch {
	case err == nil:
	case logRemoved(err) || !source.role.handlesKeys():
		f.missed = append(f.missed, source.String())
	default:
		f.failed = append(f.failed, err)
	}
}
