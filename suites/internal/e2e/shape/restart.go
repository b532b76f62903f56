package shape

import (
	"context"
	"errors"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// unsealTimeout covers two runs of the CronJob.
	unsealTimeout = 150 * time.Second
	// sealedPeriod covers several attempts of a sidecar.
	sealedPeriod = 15 * time.Second
)

// VerifyUnsealer tests the shape itself, without vaultproof. It deletes one pod and requires that
// the replacement is unsealed, or that it stays sealed if the shape has no working unsealer. Vault
// is healthy again when it returns without an error.
func (v *Vault) VerifyUnsealer(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, deployTimeout)
	defer cancel()
	pod, err := v.replaceLastPod(ctx)
	if err != nil {
		return err
	}
	works := v.Unsealer != Manual && !v.WrongKey
	timeout := sealedPeriod
	if works {
		timeout = unsealTimeout
	}
	err = v.waitUnsealed(ctx, pod, timeout)
	switch {
	case works && err != nil:
		return fmt.Errorf("unsealer %s did not unseal pod %s: %w", v.Unsealer, pod, err)
	case !works && err == nil:
		return fmt.Errorf("pod %s was unsealed, but the shape must have no working unsealer", pod)
	}
	if err := retry(ctx, func() error { return v.Unseal(ctx, pod) }); err != nil {
		return fmt.Errorf("unsealing pod %s: %w", pod, err)
	}
	return v.WaitHealthy(ctx)
}

// replaceLastPod deletes a pod, and returns the name of its replacement once that responds.
func (v *Vault) replaceLastPod(ctx context.Context) (string, error) {
	pods, err := v.pods(ctx)
	if err != nil {
		return "", err
	}
	old := pods[v.Replicas-1]
	if err := v.clientset.CoreV1().Pods(v.Namespace()).Delete(ctx, old.Name, metav1.DeleteOptions{}); err != nil {
		return "", fmt.Errorf("deleting pod %s: %w", old.Name, err)
	}
	var name string
	err = retry(ctx, func() error {
		pods, err := v.pods(ctx)
		if err != nil {
			return err
		}
		pod := pods[v.Replicas-1]
		if pod.UID == old.UID {
			return errors.New("the pod is still terminating")
		}
		name = pod.Name
		_, err = v.Sealed(ctx, name)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("waiting for the replacement of pod %s: %w", old.Name, err)
	}
	return name, nil
}

func (v *Vault) waitUnsealed(ctx context.Context, pod string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return retry(ctx, func() error {
		sealed, err := v.Sealed(ctx, pod)
		if sealed {
			return errors.New("the pod is sealed")
		}
		return err
	})
}

// WaitSealed waits until a pod reports that it is sealed.
func (v *Vault) WaitSealed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, unsealTimeout)
	defer cancel()
	return retry(ctx, func() error {
		pods, err := v.pods(ctx)
		for _, pod := range pods {
			if sealed, err := v.Sealed(ctx, pod.Name); err == nil && sealed {
				return nil
			}
		}
		return errors.Join(errors.New("no pod is sealed"), err)
	})
}

// WaitHealthy waits until all pods are unsealed and ready.
func (v *Vault) WaitHealthy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, unsealTimeout)
	defer cancel()
	return v.Fixture.WaitHealthy(ctx)
}
