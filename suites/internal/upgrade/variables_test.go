package upgrade

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

var envObject = podspec.Object{Kind: podspec.ConfigMap, Name: "env"}

func envFrom(name, value string) func(*facts) {
	return func(f *facts) {
		f.pod.Containers[0].EnvFrom = []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{Name: envObject.Name}}}
		f.objects = map[podspec.Object]podspec.Content{envObject: {Data: map[string][]byte{name: []byte(value)}}}
	}
}

func unreadableEnvFrom(f *facts) {
	envFrom("", "")(f)
	f.objects[envObject] = podspec.Content{Err: errors.New("timeout")}
}

func TestSearchesReadEnvFrom(t *testing.T) {
	for name, c := range map[string]struct {
		facts    *facts
		to, want string // the only blocking finding
	}{
		"mlock enabled":       {chartVault(addIPCLock, envFrom(mlockVariable, "false")), "2.0.4", "image-mlock"},
		"env takes priority":  {chartVault(addIPCLock, envFrom(mlockVariable, "false"), environment(variable(mlockVariable, "true"))), "2.0.4", ""},
		"root skips setcap":   {chartVault(asRoot, environment(), envFrom("SKIP_SETCAP", "true")), "2.0.1", "image-ipc-lock"},
		"a user skips setcap": {chartVault(environment(), envFrom("SKIP_SETCAP", "true")), "2.0.0", ""},
		"an IPv6 address":     {chartVault(envFrom("VAULT_API_ADDR", "https://fd00::1:8200")), "2.0.4", "unbracketed-address"},
	} {
		if got := strings.Join(blockers(judged(t, c.facts, "1.21.1", c.to)), " "); got != c.want {
			t.Errorf("%s: got the findings %q, want %q", name, got, c.want)
		}
	}
	if chartVault(envFrom("A", "b")).envFromError() != nil || chartVault(unreadableEnvFrom).envFromError() == nil {
		t.Error("an envFrom source must count as unread only if reading it failed")
	}
}
