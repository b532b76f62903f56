package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// sidecarBinary is the sidecar's path in its image.
	sidecarBinary = "/usr/local/bin/bootstrap"
	// execTimeout bounds one command in a container.
	execTimeout = 20 * time.Second
)

// sidecarBuild returns the build ID of the sidecar in the first Vault pod.
func sidecarBuild(ctx context.Context, t *target.Target) (string, error) {
	pods, err := t.Pods(ctx)
	if err != nil {
		return "", err
	}
	if len(pods) == 0 {
		return "", errors.New("cannot read the sidecar's build: no Vault pod exists")
	}
	ctx, cancel := context.WithTimeout(ctx, execTimeout)
	defer cancel()
	out, err := kube.Command{
		Namespace: t.Namespace, Pod: pods[0].Name, Container: t.SidecarContainer, Args: []string{sidecarBinary, "version"},
	}.Output(ctx, t.Config, t.Client)
	if err != nil {
		return "", fmt.Errorf("reading the sidecar's build: %w", err)
	}
	return strings.TrimSpace(out), nil
}
