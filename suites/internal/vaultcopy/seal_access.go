package vaultcopy

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/egress"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
)

// sealSecret is the name of the volume with the seal's credentials, and the prefix of each copy's Secret.
const sealSecret = "vaultproof-seal"

// sealAccess is what a copy needs for auto-unseal.
type sealAccess struct {
	*seal
	service *keyService
	// proxy is the URL of the running proxy, if the key service requires one.
	proxy string
	// proberImage is Options.ProberImage.
	proberImage string
	// hostAliases are those of Vault's pod, so that the proxy connects to the same key service.
	hostAliases []corev1.HostAlias
	// publish gives the running proxy a Google access token for the copies.
	publish func(context.Context, egress.Token) error
	issued  issuedSecrets
}

// readSealAccess reads the seal's credentials from a running pod, which has them whatever their source is.
func readSealAccess(ctx context.Context, t *target.Target, pod *corev1.Pod, kind string, opts Options) (*sealAccess, error) {
	run := func(args ...string) (string, error) {
		return t.ExecOutput(ctx, pod.Name, args...)
	}
	config, err := t.ConfigFiles(ctx)
	if err != nil {
		return nil, err
	}
	from := sealSource{
		config: config, overrides: map[string]string{},
		file:      func(path string) (string, error) { return run("cat", "--", path) },
		variables: func(names ...string) (map[string]string, error) { return readVariables(run, names) },
		exec: func(ctx context.Context, stdin io.Reader, stdout io.Writer, args ...string) error {
			return t.Exec(ctx, pod.Name, stdin, stdout, args...)
		},
	}
	if opts.SealSecret != "" {
		secret, err := t.Client.CoreV1().Secrets(t.Namespace).Get(ctx, opts.SealSecret, metav1.GetOptions{})
		if err != nil {
			return nil, fmt.Errorf("reading the Secret of --seal-secret in namespace %s: %w", t.Namespace, err)
		}
		for name, value := range secret.Data {
			from.overrides[name] = string(value)
		}
	}
	s, err := from.read(kind)
	if err != nil {
		return nil, err
	}
	service, err := findKeyService(ctx, t, s, opts.SealAddresses)
	if err != nil {
		return nil, err
	}
	return &sealAccess{seal: s, service: service, proberImage: opts.ProberImage, hostAliases: pod.Spec.HostAliases}, nil
}

// readVariables reads only the named variables, so that no other secret leaves the container.
func readVariables(run func(args ...string) (string, error), names []string) (map[string]string, error) {
	text, err := run("sh", "-c", `printf '%s\000' "$`+strings.Join(names, `" "$`)+`"`)
	if err != nil {
		return nil, fmt.Errorf("reading the seal's environment variables: %w", err)
	}
	values := strings.Split(text, "\x00")
	if len(values) != len(names)+1 {
		return nil, fmt.Errorf("reading the seal's environment variables: the shell printed %d values instead of %d", len(values)-1, len(names))
	}
	found := map[string]string{}
	for i, name := range names {
		if values[i] != "" {
			found[name] = values[i]
		}
	}
	return found, nil
}

// grantSeal verifies that the key service is reachable from the namespace, and adds the seal to the copies' settings.
func (p *copyNamespace) grantSeal(ctx context.Context) error {
	control, err := p.await(ctx, cleanupPod, 1)
	if err != nil {
		return err
	}
	pods, service := p.namespacePods(), p.seal.service
	if service.proxied != nil {
		if p.seal.proxy, err = p.startProxy(ctx, &control[0]); err != nil {
			return err
		}
	}
	for _, address := range service.endpoints() {
		if err := pods.Connects(ctx, &control[0], address, true); err != nil {
			return fmt.Errorf("the key service %s is unreachable from the copies' namespace: %w: allow connections to it from namespaces with the label %s", service.host, err, roleLabel)
		}
	}
	if service.kind == transitSeal {
		// A proxy that serves several hosts routes by name, so it does not respond as Vault at its bare IP address.
		pods.NetworkTimeout = controlTimeout
		for _, address := range service.endpoints() {
			if err := pods.Become(ctx, &control[0], service.scheme+"://"+address, true); err != nil {
				return service.shared("%s does not respond as a Vault without the host name %s (%v)", address, service.host, err)
			}
		}
	}
	p.additions = append(p.additions, p.seal.stanza())
	return nil
}

// storeSeal stores the seal's current credentials for a copy, and gives them to its pod.
func (p *copyNamespace) storeSeal(ctx context.Context, job string, spec *corev1.PodSpec) error {
	if err := p.seal.renew(); err != nil {
		return fmt.Errorf("%w: %w", ErrCluster, err)
	}
	name, data := sealSecret+"-"+job, maps.Clone(p.seal.variables)
	maps.Copy(data, p.seal.files)
	if _, err := p.t.Client.CoreV1().Secrets(p.name).Create(ctx, &corev1.Secret{ObjectMeta: p.meta(name), StringData: data}, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("%w: storing the seal's credentials for the copies: %w", ErrCluster, err)
	}
	p.seal.applyTo(spec, name)
	return nil
}

// applyTo gives a pod the seal's credentials from a Secret, and the addresses of the key service.
func (a *sealAccess) applyTo(spec *corev1.PodSpec, secret string) {
	vault := &spec.Containers[0]
	// These would override the stanza, or name files that the copy lacks.
	// VAULT_ADDR overrides nothing, and start scripts use it.
	vault.Env = slices.DeleteFunc(vault.Env, func(e corev1.EnvVar) bool {
		return e.Name != "VAULT_ADDR" && sealVariables[a.kind][e.Name] != "" || slices.Contains(identityVariables[a.kind], e.Name)
	})
	testpod.SetEnv(vault, corev1.EnvVar{Name: "AWS_EC2_METADATA_DISABLED", Value: "true"})
	if a.proxy != "" {
		testpod.SetEnv(vault, proxyVariables(a.proxy)...)
	}
	for _, name := range slices.Sorted(maps.Keys(a.variables)) {
		testpod.SetEnv(vault, corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
			Name: secret, Key: name,
		}}})
	}
	if len(a.files) > 0 {
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: sealSecret, Secret: &corev1.SecretVolumeSource{SecretName: secret}})
		vault.VolumeMounts = append(vault.VolumeMounts, corev1.VolumeMount{Name: sealSecret, MountPath: sealDir, ReadOnly: true})
	}
	spec.HostAliases = nil
	if net.ParseIP(a.service.host) == nil {
		for _, ip := range a.service.ips {
			spec.HostAliases = append(spec.HostAliases, corev1.HostAlias{IP: ip.String(), Hostnames: []string{a.service.host}})
		}
	}
}
