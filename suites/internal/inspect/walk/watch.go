package walk

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
)

// WatchFunc is the Watch method of a client.
type WatchFunc func(context.Context, metav1.ListOptions) (watch.Interface, error)

// Watch calls visit in the background for every object and each of its later versions. Unlike an informer, it keeps no
// object in memory. It resumes an interrupted watch. stop waits for the last call, and returns an error if the watch
// was not working at that time.
func Watch[T runtime.Object](ctx context.Context, what string, open WatchFunc, visit func(object T, deleted bool)) (stop func() error) {
	watching, cancel := context.WithCancel(ctx)
	options := metav1.ListOptions{AllowWatchBookmarks: true}
	receive := func() error {
		w, err := open(watching, options)
		if err != nil {
			return err
		}
		defer w.Stop()
		defer context.AfterFunc(watching, w.Stop)()
		for event := range w.ResultChan() {
			if event.Type == watch.Error {
				return apierrors.FromObject(event.Object)
			}
			if metadata, err := meta.Accessor(event.Object); err == nil {
				options.ResourceVersion = metadata.GetResourceVersion()
			}
			if object, ok := event.Object.(T); ok && event.Type != watch.Bookmark {
				visit(object, event.Type == watch.Deleted)
			}
		}
		return nil
	}
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		for watching.Err() == nil && !apierrors.IsForbidden(err) {
			if err = receive(); watching.Err() != nil {
				err = ctx.Err()
			} else if apierrors.IsResourceExpired(err) || apierrors.IsGone(err) {
				err, options.ResourceVersion = nil, ""
			}
			select {
			case <-watching.Done():
			case <-time.After(time.Second):
			}
		}
	}()
	return func() error {
		cancel()
		if <-done; err != nil {
			return fmt.Errorf("watching %s: %w", what, err)
		}
		return nil
	}
}
