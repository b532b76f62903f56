package ops

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const (
	// reconnectDelay is also the time in which the status of a pod shows that a container has exited.
	reconnectDelay = 3 * time.Second
	// maxOtherStreams limits the open logs of pods that handle no keys, because each takes an inotify instance on its node.
	maxOtherStreams = 20
	// A namespace may have thousands of other pods, so the search has a size limit, and its final read a time limit.
	maxOtherLogs     = 400
	finalReadTimeout = 45 * time.Second
)

// containerState determines how the log of one run of a container can be read.
type containerState int

const (
	containerRemoved containerState = iota
	containerRunning
	containerExited
	containerPrevious
)

// logFollower scans the logs in Vault's namespace and those of its unsealer, and records the secrets in them. After
// watch, it reads them while they are written, because a log is deleted with its pod. An open stream also delivers the
// last lines of a pod that is force-deleted, and avoids a burst of reads during a failover.
type logFollower struct {
	run     *conformance.Case
	needles []leak.Needle
	scanner *leak.Scanner
	since   time.Time // the start of the watch; zero at rest
	// following ends when the faults are over, and reading after the final read of each log.
	following, reading         context.Context
	stopFollowing, stopReading context.CancelFunc
	stopWatch                  map[string]func() error // by namespace
	readers                    sync.WaitGroup
	otherStreams               chan struct{}

	mu      sync.Mutex
	states  map[types.UID]map[string]containerState // by pod and container ID
	started map[containerRun]bool
	others  int // the current readers of pods that handle no keys
	logs    []scanned
	unread  []unreadLog
}

// containerRun is one run of a container.
type containerRun struct {
	source logSource
	pod    types.UID
	id     string
}

// unreadLog is a log whose end was not read.
type unreadLog struct {
	source logSource
	err    error
}

func newLogFollower(ctx context.Context, r *conformance.Case, needles []leak.Needle) (f *logFollower, err error) {
	f = &logFollower{
		run: r, needles: needles, otherStreams: make(chan struct{}, maxOtherStreams), stopWatch: map[string]func() error{},
		states: map[types.UID]map[string]containerState{}, started: map[containerRun]bool{},
	}
	newScanner := leak.NewTested
	if len(needles) == 0 { // a shape still proves a leak
		newScanner = leak.New
	}
	f.scanner, err = newScanner(needles...)
	f.reading, f.stopReading = context.WithCancel(ctx)
	f.following, f.stopFollowing = context.WithCancel(f.reading)
	return f, err
}

// watch follows every container from now on.
func (f *logFollower) watch() {
	f.since = time.Now()
	for _, namespace := range f.run.Traits.KeyNamespaces(f.run.Target.Namespace) {
		f.stopWatch[namespace] = walk.Watch(f.reading, "pods", f.run.Target.Client.CoreV1().Pods(namespace).Watch,
			func(pod *corev1.Pod, deleted bool) { f.start(f.update(pod, deleted)) })
	}
}

// stop reads the rest of every log. Afterward the results need no lock.
func (f *logFollower) stop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, finalReadTimeout)
	defer cancel()
	context.AfterFunc(ctx, f.stopReading)
	t := f.run.Target
	var runs []containerRun
	var failed []unreadLog
	for _, namespace := range f.run.Traits.KeyNamespaces(t.Namespace) {
		var err error
		if stop := f.stopWatch[namespace]; stop != nil {
			err = stop()
		}
		_, listErr := walk.List(ctx, "pods", t.Client.CoreV1().Pods(namespace).List, metav1.ListOptions{}, func(pod *corev1.Pod) error {
			runs = append(runs, f.update(pod, false)...)
			return nil
		})
		if err := cmp.Or(listErr, err); err != nil {
			failed = append(failed, unreadLog{logSource{namespace: namespace, external: namespace != t.Namespace}, err})
		}
	}
	f.stopFollowing()
	f.run.Rand.Shuffle(len(runs), func(i, j int) { runs[i], runs[j] = runs[j], runs[i] }) // each run has another sample
	f.start(runs)
	f.readers.Wait()
	f.unread = append(failed, f.unread...)
}

// update returns the runs of a pod's containers that have no reader.
func (f *logFollower) update(pod *corev1.Pod, deleted bool) (added []containerRun) {
	f.mu.Lock()
	defer f.mu.Unlock()
	source := sourceOf(f.run, pod)
	if !source.external || source.named {
		f.run.KeepExits(pod)
	}
	if pod.Labels[target.RunLabel] != "" || source.external && !source.named {
		return nil
	}
	states := map[string]containerState{}
	add := func(container, id string, state containerState) {
		source.container, states[id] = container, state
		if run := (containerRun{source, pod.UID, id}); !f.started[run] && (id != "" || state == containerRunning) {
			f.started[run], added = true, append(added, run)
		}
	}
	for _, c := range kube.AllStatuses(pod) {
		if last := c.LastTerminationState.Terminated; last != nil {
			add(c.Name, last.ContainerID, containerPrevious)
		}
		if c.State.Running != nil {
			add(c.Name, c.ContainerID, containerRunning)
		} else if c.State.Terminated != nil {
			add(c.Name, c.ContainerID, containerExited)
		}
	}
	f.states[pod.UID] = states
	if deleted {
		delete(f.states, pod.UID)
	}
	return added
}

// start starts a reader for each run.
func (f *logFollower) start(runs []containerRun) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, run := range runs {
		if !run.source.role.handlesKeys() {
			if f.others >= maxOtherLogs {
				f.unread = append(f.unread, unreadLog{run.source, errNotSampled})
				continue
			}
			f.others++
		}
		f.readers.Go(func() { f.finish(run.source, f.follow(run.source, run.pod, run.id)) })
	}
}

var (
	errLogRemoved = errors.New("the log was removed")
	errNotSampled = errors.New("the namespace has too many logs")
)

func logRemoved(err error) bool {
	return errors.Is(err, errLogRemoved) || apierrors.IsNotFound(err) || apierrors.IsBadRequest(err)
}

// follow reads one run of a container to its end. It resumes after an interruption, such as that of a node.
func (f *logFollower) follow(source logSource, pod types.UID, id string) error {
	mayStream := source.role.handlesKeys()
	if !mayStream && f.following.Err() != nil {
		f.otherStreams <- struct{}{}
		defer func() { <-f.otherStreams }()
	} else if !mayStream {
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
		_ = timeline.Sleep(f.following, reconnectDelay) // the next round is then the final one
	}
}

// read scans one response, and advances options to its last line.
func (f *logFollower) read(ctx context.Context, source logSource, options *corev1.PodLogOptions) error {
	stream, err := f.run.Target.Client.CoreV1().Pods(source.namespace).GetLogs(source.pod, options).Stream(ctx)
	if err != nil {
		return fmt.Errorf("opening the log of %s: %w", source, err)
	}
	defer stream.Close()
	name, complete := source.String(), true
	if options.Previous {
		name += " (previous)"
	}
	var first time.Time
	var last metav1.Time
	resumed := cmp.Or(options.SinceTime, &last).Time // the response repeats the lines of that second
	log, err := f.scan(source, name, stream, func(line []byte) (at time.Time) {
		stamp, text, _ := bytes.Cut(line, []byte(" "))
		complete = at.UnmarshalText(stamp) == nil
		if complete {
			first, last.Time, options.SinceTime = cmp.Or(first, at), at, &last
		}
		if source.role.handlesKeys() && !f.since.IsZero() && at.After(resumed) {
			f.run.KeepLogLine(source.pod, source.container, at, text)
		}
		return at
	})
	log.first = first
	f.mu.Lock()
	defer f.mu.Unlock()
	f.logs = append(f.logs, log)
	if err == nil && !complete { // the kubelet reports an error as a last line without a timestamp
		return errLogRemoved
	}
	return err
}

// finish records why a reader ended.
func (f *logFollower) finish(source logSource, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !source.role.handlesKeys() {
		f.others--
		if err != nil && f.reading.Err() != nil {
			err = errNotSampled
		}
	}
	if err != nil {
		f.unread = append(f.unread, unreadLog{source, err})
	}
}
