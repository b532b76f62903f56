package stack

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/vault/api"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

const raftConfiguration = "sys/storage/raft/configuration"

// voterCount returns a function that counts the voters in a pod's Raft configuration. Unsealed pods are not enough:
// a pod that joins becomes a voter only after autopilot's stabilization time (10 s), and losing the active pod
// before then causes quorum loss.
//
// It uses the provisioner token. If that token is denied, it uses the root token while the key store still has it.
func voterCount(config *rest.Config, client kubernetes.Interface, opts Options) func(context.Context, string) (int, error) {
	return func(ctx context.Context, pod string) (int, error) {
		ca, err := client.CoreV1().ConfigMaps(opts.Namespace).Get(ctx, caConfigMap, metav1.GetOptions{})
		if err != nil {
			return 0, fmt.Errorf("reading ConfigMap %s/%s: %w", opts.Namespace, caConfigMap, err)
		}
		at, done, err := ownTarget(config, client, opts.Namespace, []byte(ca.Data["ca.crt"])).Pod(ctx, pod)
		if err != nil {
			return 0, err
		}
		defer done()
		return countWith(ctx, at, opts.Store, opts.Custody.Prefix)
	}
}

// ownTarget returns enough of a target to list the stack's pods and connect to them.
func ownTarget(config *rest.Config, client kubernetes.Interface, namespace string, ca []byte) *target.Target {
	selector, _ := labels.Parse(podSelector) // a constant
	return &target.Target{
		Config: config, Client: client, Namespace: namespace, Selector: selector,
		CA: ca, ServerName: activeService + "." + namespace + ".svc",
	}
}

func countWith(ctx context.Context, vault *api.Client, store custody.Store, prefix string) (int, error) {
	var problems []error
	for _, id := range []string{prefix + "-provisioner-token", prefix + "-root-token"} {
		secret, err := store.Read(ctx, id)
		if err != nil {
			problems = append(problems, fmt.Errorf("reading %s from the key store: %w", id, err))
			continue
		}
		vault.SetToken(string(secret.Payload))
		answer, err := vault.Logical().ReadWithContext(ctx, raftConfiguration)
		vault.ClearToken()
		if vaultclient.Forbidden(err) {
			problems = append(problems, fmt.Errorf("the token in %s lacks permission to read %s", id, raftConfiguration))
			continue
		}
		if err != nil {
			return 0, fmt.Errorf("reading %s: %w", raftConfiguration, err)
		}
		if answer == nil {
			return 0, fmt.Errorf("reading %s: the response is empty", raftConfiguration)
		}
		return countVoters(answer.Data)
	}
	return 0, errors.Join(problems...)
}

func countVoters(data map[string]any) (int, error) {
	config, _ := data["config"].(map[string]any)
	servers, ok := config["servers"].([]any)
	if !ok {
		return 0, errors.New("the Raft configuration lists no servers")
	}
	voters := 0
	for _, server := range servers {
		if s, ok := server.(map[string]any); ok && s["voter"] == true {
			voters++
		}
	}
	return voters, nil
}
