package stack

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
)

const (
	// statusPort is the sidecar's.
	statusPort = 8210
	// awaitedRetry is the longest backoff of the sidecar that AwaitSnapshot waits for. It covers two retries.
	awaitedRetry = 25 * time.Second
)

// AwaitSnapshot waits until the location of a ready stack's snapshots has a current one, and otherwise returns the
// sidecar's error. It returns at once if the options or a patch disable snapshots.
func AwaitSnapshot(ctx context.Context, config *rest.Config, client kubernetes.Interface, opts Options) error {
	opts, err := opts.withDefaults()
	if err != nil || opts.snapshotURL() == "" {
		return err
	}
	set, err := client.AppsV1().StatefulSets(opts.Namespace).Get(ctx, statefulSetName, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("reading StatefulSet %s/%s: %w", opts.Namespace, statefulSetName, err)
	}
	if !takesSnapshots(set) {
		return nil
	}
	return awaitSnapshot(ctx, opts, func(ctx context.Context) (status.Status, time.Time, error) {
		return activeStatus(ctx, config, client, opts.Namespace)
	})
}

func takesSnapshots(set *appsv1.StatefulSet) bool {
	every, err := time.ParseDuration(podspec.LiteralVariable(kube.Container(set.Spec.Template.Spec, sidecarName), "SNAPSHOT_EVERY"))
	return err != nil || every > 0
}

// awaitSnapshot polls read, which returns the active pod's status and the time by that pod's clock.
func awaitSnapshot(ctx context.Context, opts Options, read func(context.Context) (status.Status, time.Time, error)) error {
	var last error
	err := wait.PollUntilContextTimeout(ctx, time.Second, opts.Timeout, true, func(ctx context.Context) (bool, error) {
		s, now, missing := read(ctx)
		if missing == nil {
			missing = missingSnapshot(s, now)
		}
		if missing == nil {
			return true, nil
		}
		if last == nil || ctx.Err() == nil && missing.Error() != last.Error() {
			slog.Info("waiting for a snapshot", "for", missing.Error())
			last = missing
		}
		if apierrors.IsForbidden(missing) || s.Snapshot != nil && s.Snapshot.LastError != "" && s.Snapshot.Next.Sub(now) > awaitedRetry {
			return false, last
		}
		return false, nil
	})
	if err == nil {
		return nil
	}
	return fmt.Errorf("Vault is running in namespace %s, but no snapshot in %s is confirmed: %w. Correct `snapshots` or the "+
		"permissions, and deploy again after the sidecar's next attempt, or set `snapshots: none` to run without backups",
		opts.Namespace, opts.Snapshots, last)
}

// missingSnapshot returns why the status does not show a current snapshot, or nil. The sidecar postpones the next one
// only for a valid snapshot in the store, which another pod may have taken.
func missingSnapshot(s status.Status, now time.Time) error {
	switch snapshot := s.Snapshot; {
	case snapshot == nil || s.Role != "active": // a standby omits its errors
		return fmt.Errorf("pod %s has not started a snapshot (%s)", s.Pod, s.Why)
	case snapshot.Due.After(now), snapshot.Name != "" && snapshot.LastError == "":
		return nil
	case snapshot.LastError != "":
		return fmt.Errorf("the snapshot of pod %s failed, and is retried at %s: %s",
			s.Pod, snapshot.Next.Format(time.RFC3339), leak.RedactText(snapshot.LastError))
	}
	return fmt.Errorf("pod %s is still taking its snapshot", s.Pod)
}

// activeStatus reads /status of the active pod's sidecar through a port-forward. now is not before the response, by the
// pod's clock.
func activeStatus(ctx context.Context, config *rest.Config, client kubernetes.Interface, namespace string,
) (s status.Status, now time.Time, err error) {
	ca, err := client.CoreV1().ConfigMaps(namespace).Get(ctx, caConfigMap, metav1.GetOptions{})
	if err != nil {
		return s, now, fmt.Errorf("reading ConfigMap %s/%s: %w", namespace, caConfigMap, err)
	}
	pods, err := client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: podSelector + "," + labelActive + "=true"})
	if err != nil {
		return s, now, fmt.Errorf("listing the pods in namespace %s: %w", namespace, err)
	}
	if len(pods.Items) == 0 {
		return s, now, errors.New("no pod is active")
	}
	vault, pod := ownTarget(config, client, namespace, []byte(ca.Data["ca.crt"])), pods.Items[0].Name
	trust, err := vault.TLS()
	if err != nil {
		return s, now, err
	}
	forwarded := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		TLSClientConfig: trust, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return vault.DialPod(ctx, pod, statusPort) },
	}}
	s, now, err = getStatus(ctx, forwarded, "https://"+vault.ServerName)
	if err != nil {
		return s, now, fmt.Errorf("reading /status of pod %s: %w", pod, err)
	}
	return s, now, nil
}

func getStatus(ctx context.Context, client *http.Client, address string) (s status.Status, now time.Time, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address+"/status", http.NoBody)
	if err != nil {
		return s, now, err
	}
	response, err := client.Do(request)
	if err != nil {
		return s, now, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return s, now, errors.New(response.Status)
	}
	date, err := http.ParseTime(response.Header.Get("Date"))
	err = errors.Join(err, json.NewDecoder(response.Body).Decode(&s))
	return s, date.Add(time.Second), err // the header omits fractions of a second
}
