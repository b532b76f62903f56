package upgrade

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/isolation"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/standalone"
)

// responseTimeout is the time allowed for a running Vault to respond, and to become active after it is unsealed.
const responseTimeout = 45 * time.Second

// errExited means that the Vault process exited on its own.
var errExited = errors.New("the process exited")

// offer applies the Vault's settings to the new version and records those that it rejects.
func (tw *testPod) offer(ctx context.Context, found *facts, result *TestPodResult) error {
	client, done, err := tw.client()
	if err != nil {
		return err
	}
	defer done()
	status, err := tw.awaitAnswer(ctx, client)
	if errors.Is(err, errExited) {
		c := found.vault()
		cause := causeOf("startup").With(digest(found.config, c.Command, c.Args, c.Env, c.EnvFrom, c.SecurityContext, found.pod.SecurityContext))
		result.Refused = append(result.Refused, Hit{cause: cause, Where: "the test pod", What: "Vault exited during startup; " +
			errortext.LastWords(ctx, tw.target.Client, tw.target.Namespace, tw.pod, tw.target.Container)})
		return nil
	}
	if err != nil {
		return err
	}
	result.Version = status.Version
	result.Taken++ // the configuration, and the security context
	if err := open(ctx, client); err != nil {
		return err
	}
	result.offerPolicies(ctx, client, found)
	result.offerAudit(ctx, client, found.audit)
	return result.offerMounts(ctx, client, found)
}

// client connects to the test pod through the API server and trusts only its certificate.
func (tw *testPod) client() (*api.Client, func(), error) {
	return standalone.Client(tw.made.CA, tw.target.Scheme(), func(ctx context.Context) (net.Conn, error) {
		return tw.target.DialPod(ctx, tw.pod, target.VaultPort)
	})
}

// awaitAnswer waits until the new version responds. It returns errExited if the process exits first.
func (tw *testPod) awaitAnswer(ctx context.Context, client *api.Client) (*api.SealStatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	var status *api.SealStatusResponse
	last := errors.New("no request was sent")
	err := wait.PollUntilContextCancel(ctx, 500*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		status, last = client.Sys().SealStatusWithContext(ctx)
		if last == nil {
			return true, nil
		}
		pod, err := tw.target.Client.CoreV1().Pods(tw.target.Namespace).Get(ctx, tw.pod, metav1.GetOptions{})
		if err == nil && isolation.Ended(pod) {
			if how := isolation.Taken(pod); how != "" {
				return false, fmt.Errorf("the cluster terminated the test pod: %s", how)
			}
			return false, errExited
		}
		return false, nil
	})
	switch {
	case err != nil && !wait.Interrupted(err):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("the new version started but did not respond within %s: %w", responseTimeout, last)
	}
	return status, nil
}

// open initializes and unseals the test pod, and sets the root token on the client.
func open(ctx context.Context, client *api.Client) error {
	client.SetClientTimeout(responseTimeout) // initialization includes a Raft election, which takes up to 10 s by default
	made, err := client.Sys().InitWithContext(ctx, &api.InitRequest{SecretShares: 1, SecretThreshold: 1})
	if err != nil {
		return fmt.Errorf("initializing the new version: %w", err)
	}
	if _, err := vaultclient.Unseal(ctx, client.Sys(), made.KeysB64); err != nil {
		return fmt.Errorf("unsealing the new version: %w", err)
	}
	client.SetToken(made.RootToken)
	retry := kube.Retry{Interval: 250 * time.Millisecond, Timeout: responseTimeout}
	err = retry.Do(ctx, func(ctx context.Context) error {
		_, err := client.Auth().Token().LookupSelfWithContext(ctx)
		return err
	})
	if err != nil {
		return fmt.Errorf("the new version did not become active within %s: %w", responseTimeout, err)
	}
	return nil
}

// take records whether the new version accepted an item.
func (r *TestPodResult) take(where string, cause conformance.Cause, err error) {
	if err == nil {
		r.Taken++
		return
	}
	if _, ok := errors.AsType[*api.ResponseError](err); ok {
		r.Refused = append(r.Refused, Hit{Where: where, What: errortext.Why(err), cause: cause})
		return
	}
	r.Untried = fmt.Sprintf("testing %s: %v", where, err)
}

// offerPolicies writes the policies of all namespaces to the root namespace, which accepts the same syntax.
func (r *TestPodResult) offerPolicies(ctx context.Context, client *api.Client, found *facts) {
	for _, in := range found.all() {
		for _, name := range slices.Sorted(maps.Keys(in.policies)) {
			r.take(in.at("policy "+name), in.scoped(causeOf("policy", name).With(digest(in.policies[name]))),
				client.Sys().PutPolicyWithContext(ctx, name, in.policies[name]))
		}
	}
}

// offerAudit enables the file audit devices. Other types need an endpoint outside the pod.
func (r *TestPodResult) offerAudit(ctx context.Context, client *api.Client, devices map[string]*api.Audit) {
	for _, path := range slices.Sorted(maps.Keys(devices)) {
		if d := devices[path]; d.Type == "file" {
			// Vault refuses a prefix only on a new device, and loads an existing one that has it.
			options := maps.Clone(d.Options)
			delete(options, "prefix")
			name := strings.TrimSuffix(path, "/")
			r.take("audit device "+name, causeOf("audit", name).With(digest(options)), client.Sys().EnableAuditWithOptionsWithContext(ctx, name,
				&api.EnableAuditOptions{Type: d.Type, Description: d.Description, Options: options, Local: d.Local}))
		}
	}
}

// offerMounts verifies that the new version has a built-in plugin for the type of each mount.
func (r *TestPodResult) offerMounts(ctx context.Context, client *api.Client, found *facts) error {
	plugins, err := client.Sys().ListPluginsWithContext(ctx, &api.ListPluginsInput{})
	if err != nil {
		return fmt.Errorf("listing the plugins of the new version: %w", err)
	}
	supported := map[string]bool{} // by the result of kindAt
	for _, name := range plugins.PluginsByType[api.PluginTypeSecrets] {
		supported[name] = true
	}
	for _, name := range plugins.PluginsByType[api.PluginTypeCredential] {
		supported["auth/"+name] = true
	}
	for _, in := range found.all() {
		for _, path := range slices.Sorted(maps.Keys(in.mounts)) {
			m := in.mounts[path]
			if !m.BuiltIn {
				continue
			}
			kind := kindAt(path, m)
			if _, known := supported[kind]; !known {
				supported[kind], err = canMount(ctx, client, kind)
				if err != nil {
					return fmt.Errorf("mounting the type %s in the new version: %w", kind, err)
				}
			}
			if supported[kind] {
				r.Taken++
				continue
			}
			r.Refused = append(r.Refused, Hit{
				Where: in.at("mount " + path), What: "its type " + m.Type + " is not built into the new version",
				cause: in.scoped(causeOf("mount", path).With(m.Type)),
			})
		}
	}
	return nil
}

// canMount mounts a type in the test pod. The catalog lists neither the engines in Vault's core, such as database, nor
// aliases, such as generic.
func canMount(ctx context.Context, client *api.Client, kind string) (bool, error) {
	name, isAuth := strings.CutPrefix(kind, "auth/")
	enable := client.Sys().MountWithContext
	if isAuth {
		enable = client.Sys().EnableAuthWithOptionsWithContext
	}
	err := enable(ctx, "vaultproof-"+name, &api.MountInput{Type: name})
	if vaultclient.HasStatus(err, http.StatusBadRequest) {
		return false, nil
	}
	return err == nil, err
}
