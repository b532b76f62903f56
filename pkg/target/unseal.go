package target

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// unsealEvery is how often a KeyHolder looks for restarted pods.
const unsealEvery = 500 * time.Millisecond

// ErrKeysRejected means that a pod stayed sealed after it was given the unseal keys.
var ErrKeysRejected = errors.New("the unseal keys in the keys file do not unseal it")

// KeyHolder unseals restarted pods with the keys in the keys file, as an operator would. It unseals each container once,
// so it never undoes a `vault operator seal`. It is not safe for concurrent use.
type KeyHolder struct {
	// Allow, if set, is called before a sealed container gets the keys. After an *owned.Kept, that container never gets
	// them. After any other error, the KeyHolder tries again.
	Allow func(context.Context, *corev1.Pod) error
	// Unsealed, if set, is called once for each container that needs no more keys.
	Unsealed func(*corev1.Pod)

	target *Target
	count  int
	// done has the containers that need no key any more: nil if unsealed or joining, otherwise why they stay sealed.
	done map[string]error
}

// KeyHolder returns a KeyHolder for the pods as they are now, sealed ones included.
func (t *Target) KeyHolder() (*KeyHolder, error) {
	if len(t.fileKeys) == 0 {
		return nil, errors.New("unsealing pods requires the unseal keys: pass --keys-file")
	}
	return &KeyHolder{target: t, done: map[string]error{}}, nil
}

// Prepare verifies that there are enough keys, and makes the KeyHolder leave the containers that run now as they are.
func (k *KeyHolder) Prepare(ctx context.Context) error {
	pods, err := k.target.Pods(ctx)
	if err != nil {
		return err
	}
	threshold := 0
	for i := range pods {
		if id := kube.RunningContainer(&pods[i], k.target.Container); id != "" {
			k.done[id] = nil
		}
		if a, err := k.target.queryStatus(ctx, pods[i].Name); err == nil {
			threshold = max(threshold, a.seal.T)
		}
	}
	if len(k.target.fileKeys) < threshold {
		return fmt.Errorf("the keys file has %d unseal keys, and Vault requires %d: add the others, one on each line",
			len(k.target.fileKeys), threshold)
	}
	return nil
}

// Run unseals pods until ctx ends.
func (k *KeyHolder) Run(ctx context.Context) {
	wait.UntilWithContext(ctx, func(ctx context.Context) { _ = k.round(ctx) }, unsealEvery) // the next round tries again
}

// Finish unseals pods until all replicas run and none waits for keys. It fails at once with ErrKeysRejected. Its error
// includes each *owned.Kept from Allow.
func (k *KeyHolder) Finish(ctx context.Context) error {
	final := func(err error) bool {
		_, failed := owned.Split(err)
		return failed == nil || errors.Is(failed, ErrKeysRejected)
	}
	return kube.Retry{Interval: unsealEvery, Permanent: final}.Do(ctx, k.round)
}

// Count returns how many containers the KeyHolder has unsealed.
func (k *KeyHolder) Count() int { return k.count }

// round visits every pod once. Its error describes the remaining work.
func (k *KeyHolder) round(ctx context.Context) error {
	pods, err := k.target.Pods(ctx)
	if err != nil {
		return err
	}
	var left []error
	if len(pods) < k.target.Replicas {
		left = append(left, fmt.Errorf("%d of %d Vault pods exist", len(pods), k.target.Replicas))
	}
	for i := range pods {
		pod := &pods[i]
		if !k.target.owns(pod) { // any pod can have Vault's labels, and must not get its keys
			continue
		}
		id := kube.RunningContainer(pod, k.target.Container)
		err, done := k.done[id]
		switch {
		case id == "" || pod.DeletionTimestamp != nil:
			err = errors.New("it is not running")
		case !done:
			err = k.unseal(ctx, pod)
			if err == nil || errors.Is(err, ErrKeysRejected) || owned.IsKept(err) {
				k.done[id] = err
			}
			if err == nil && k.Unsealed != nil {
				k.Unsealed(pod)
			}
		}
		if err != nil {
			left = append(left, fmt.Errorf("pod %s: %w", pod.Name, err))
		}
	}
	return errors.Join(left...)
}

// unseal returns nil once the pod needs no more keys.
func (k *KeyHolder) unseal(ctx context.Context, pod *corev1.Pod) error {
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	client, done, err := k.target.Pod(ctx, pod.Name)
	if err != nil {
		return err
	}
	defer done()
	status, err := client.Sys().SealStatusWithContext(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("reading sys/seal-status: %w", err)
	case !status.Initialized:
		return errors.New("it is not initialized")
	case !status.Sealed:
		return nil
	}
	if k.Allow != nil {
		if err := k.Allow(ctx, pod); err != nil {
			return err
		}
	}
	err = submitKeys(ctx, client, k.target.fileKeys)
	switch {
	case err == nil:
		k.count++
		slog.Info("unsealed a restarted pod with the keys in the keys file", "pod", pod.Name)
	case errors.Is(err, ErrKeysRejected):
		slog.Error("a restarted pod stays sealed: unseal it manually", "pod", pod.Name, "reason", err.Error())
	}
	return err
}

// submitKeys submits keys until Vault has accepted them.
func submitKeys(ctx context.Context, client *api.Client, keys [][]byte) error {
	status, err := vaultclient.Unseal(ctx, client.Sys(), keys)
	switch {
	case vaultclient.HasStatus(err, http.StatusBadRequest):
		return fmt.Errorf("%w (HTTP 400 from sys/unseal)", ErrKeysRejected)
	case err != nil:
		return fmt.Errorf("submitting an unseal key: %w", err)
	case status == nil:
		return fmt.Errorf("%w (no keys)", ErrKeysRejected)
	case !status.Sealed || status.Progress == 0: // unsealed, or joining a Raft cluster
		return nil
	}
	return fmt.Errorf("%w (%d of %d distinct keys)", ErrKeysRejected, status.Progress, status.T)
}
