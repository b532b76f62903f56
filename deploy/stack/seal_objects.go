package stack

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// retryJoins matches the consecutive retry_join blocks of vault.hcl, with their comment.
var retryJoins = regexp.MustCompile(`(?m)(^ *#.*\n)*(^ *retry_join *\{[^}]*\}\n)+`)

const joinThroughService = `  # Vault unseals itself before its keys are stored. The Service has no endpoint until they are, so
  # no peer copies data that the sidecar may still discard.
  retry_join {
    leader_api_addr       = "https://vault-active:8200"
    leader_ca_cert_file   = "/vault/tls/ca.crt"
    leader_tls_servername = "vault-active"
  }
`

// The strategic merge patches for a Cloud KMS key. The values are validated, so they need no escaping.
const (
	// kmsPatch takes the key.
	kmsPatch = `kind: StatefulSet
metadata: {name: vault}
spec: {template: {spec: {containers: [
  {name: vault, env: [{name: ` + podspec.AutoUnsealVariable + `, value: "true"}]},
  {name: bootstrap, env: [{name: KMS_KEY, value: %q}]}]}}}`

	kmsDrillPatch = `kind: CronJob
metadata: {name: vault-restore-drill}
spec: {jobTemplate: {spec: {template: {spec: {containers: [{name: drill, env: [{name: KMS_KEY, value: %q}]}]}}}}}`

	// metadataPatch takes the address of the metadata server.
	metadataPatch = `kind: StatefulSet
metadata: {name: vault}
spec: {template: {spec: {containers: [{name: vault, env: [{name: GCE_METADATA_HOST, value: %q}]}]}}}`

	// endpointPatch takes the IP address of a server that replaces Cloud KMS, and the name of Cloud KMS. Vault has no
	// setting for another endpoint, and gets its token from the sidecar.
	endpointPatch = `kind: StatefulSet
metadata: {name: vault}
spec: {template: {spec: {
  hostAliases: [{ip: %q, hostnames: [%q]}],
  containers: [
    {name: vault,
     env: [{name: GCE_METADATA_HOST, value: "127.0.0.1:8212"}, {name: SSL_CERT_FILE, value: /etc/custody/ca.crt}],
     volumeMounts: [{name: custody, mountPath: /etc/custody, readOnly: true}]},
    {name: bootstrap, env: [{name: TOKEN_LISTEN, value: "127.0.0.1:8212"}]}]}}}`
)

// applySeal configures the objects for opts.Seal. It follows the user's patches, which cannot change the seal.
func applySeal(objects kube.Objects, opts Options) error {
	key, found := opts.Seal.Key()
	if !found {
		return nil
	}
	if err := configureSeal(objects, key); err != nil {
		return err
	}
	access, err := kmsAccessPatch(objects, opts.Custody)
	if err != nil {
		return err
	}
	for _, text := range []string{fmt.Sprintf(kmsPatch, key), fmt.Sprintf(kmsDrillPatch, key), access} {
		if text == "" {
			continue
		}
		err := Patch{Text: text}.Apply(objects, func(_, _ *unstructured.Unstructured) error { return nil })
		if err != nil {
			return fmt.Errorf("configuring the seal: %w", err)
		}
	}
	annotateClaims(objects, map[string]string{sealAnnotation: string(opts.Seal)})
	return objects.Set("ConfigMap", custodyMap, string(opts.Seal), "data", SealField)
}

func configureSeal(objects kube.Objects, key custody.KMSKey) error {
	config, _, err := unstructured.NestedString(objects.Find("ConfigMap", configMap).Object, "data", "vault.hcl")
	if err != nil {
		return err
	}
	if len(retryJoins.FindAllString(config, -1)) != 1 {
		return errors.New("a patch has changed the retry_join blocks of vault.hcl, which a Cloud KMS seal replaces: " +
			"leave them as they are, and put your settings in extra.hcl")
	}
	config = retryJoins.ReplaceAllLiteralString(config, joinThroughService) + "\n" + key.SealStanza()
	return objects.Set("ConfigMap", configMap, config, "data", "vault.hcl")
}

// kmsAccessPatch returns the patch that gives Vault the sidecar's route to Google, or "" if none is needed.
func kmsAccessPatch(objects kube.Objects, store Custody) (string, error) {
	if store.Endpoint != "" {
		address, err := netip.ParseAddrPort(store.Endpoint)
		if err != nil || address.Port() != custodyPort {
			return "", fmt.Errorf("with a Cloud KMS seal, the key store endpoint also replaces %s, so it must be IP:%d, not %q",
				custody.KMSHost, custodyPort, store.Endpoint)
		}
		return fmt.Sprintf(endpointPatch, address.Addr(), custody.KMSHost), nil
	}
	set, err := statefulSetOf(objects)
	if err != nil {
		return "", err
	}
	for _, container := range set.Spec.Template.Spec.Containers {
		i := slices.IndexFunc(container.Env, func(v corev1.EnvVar) bool { return v.Name == "GCE_METADATA_HOST" })
		if i >= 0 {
			return fmt.Sprintf(metadataPatch, container.Env[i].Value), nil
		}
	}
	return "", nil
}
