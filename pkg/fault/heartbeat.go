package fault

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/fault/watchdog"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// A cordon, a hold and a restricted Role have no timer. They last while the run renews a heartbeat on the changed object.
// When it stops, the pod's sidecar removes a hold, and a watchdog pod undoes the other two.
const (
	heartbeatAnnotation = watchdog.HeartbeatAnnotation
	heartbeatSeparator  = " at "
)

// heartbeat returns a new value. It starts with the value of the run's hold, so that it never applies to another hold.
func heartbeat(run string) string {
	return runAnnotation(run) + heartbeatSeparator + time.Now().UTC().Format(time.RFC3339)
}

// heartbeatPatch returns a JSON patch that renews the heartbeat, and fails unless an annotation still has the value.
func heartbeatPatch(run, annotation, value string) []byte {
	path := func(key string) string { return "/metadata/annotations/" + strings.ReplaceAll(key, "/", "~1") }
	return fmt.Appendf(nil, `[{"op":"test","path":%q,"value":%q},{"op":"add","path":%q,"value":%q}]`,
		path(annotation), value, path(heartbeatAnnotation), heartbeat(run))
}

// startHeartbeat calls renew periodically until stop is called. It outlives ctx.
func startHeartbeat(ctx context.Context, renew func(context.Context) error) (stop func()) {
	ctx, stop = context.WithCancel(context.WithoutCancel(ctx))
	var beat func()
	beat = func() {
		if ctx.Err() != nil {
			return
		}
		request, cancel := context.WithTimeout(ctx, watchdog.HeartbeatInterval)
		defer cancel()
		err := renew(request)
		if err != nil { // a fault may make the API server temporarily unreachable
			slog.Debug("cannot renew the heartbeat of a fault", "error", err.Error())
		}
		time.AfterFunc(watchdog.HeartbeatInterval, beat)
	}
	time.AfterFunc(watchdog.HeartbeatInterval, beat)
	return stop
}

// watchedChange is a change with a heartbeat and, if the run's permissions allow it, a watchdog.
type watchedChange struct {
	ref           Ref
	watchdog      *watchdog.Watchdog
	stopHeartbeat func()
}

// watchChange must be called before the change is made.
func (e *Env) watchChange(ctx context.Context, ref Ref, change watchdog.Change, renew func(context.Context) error) watchedChange {
	vault := e.Target
	if vault == nil {
		vault = &target.Target{Client: e.Client, Namespace: e.Namespace, Container: e.Container, Selector: labels.Everything()}
	}
	started, err := watchdog.Start(ctx, vault, e.RunID, change)
	if err != nil {
		e.warnNoExpiry(ref, err)
	}
	return watchedChange{ref: ref, watchdog: started, stopHeartbeat: startHeartbeat(ctx, renew)}
}

// finish takes the result of the run's own undo. If that failed, the watchdog remains and undoes the change later.
func (c watchedChange) finish(ctx context.Context, undoErr error) error {
	c.stopHeartbeat()
	if _, failed := owned.Split(undoErr); failed != nil && !errors.Is(failed, ErrUnavailable) {
		return undoErr
	}
	err := c.watchdog.Stop(ctx)
	if err != nil {
		slog.Warn("cannot delete the watchdog of a fault", "change", c.ref.String(), "reason", err.Error())
	}
	return undoErr
}

// warnedNoExpiry has the runs and the kinds of changes that got a warning, because every trial has the same reason.
var warnedNoExpiry sync.Map

func (e *Env) warnNoExpiry(ref Ref, reason error) {
	_, warned := warnedNoExpiry.LoadOrStore(fmt.Sprint(e.RunID, "/", ref.Kind), true)
	if warned {
		return
	}
	slog.Warn("if this run is killed, a change of this kind lasts until you run `vaultproof recover` with the same --context and --artifacts",
		"change", ref.String(), "reason", reason.Error())
}

func (r *recovery) sweepWatchdogs(ctx context.Context) error {
	return watchdog.Sweep(ctx, r.client,
		func(run string) bool { return r.keepsObjectsOf(ctx, run) },
		func(name string, err error) { r.deleted(Ref{Kind: "ClusterRole", Name: name}, err) })
}
