package standalone

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/isolation"
)

var (
	// ownSettings are variables that connect a Vault to other systems, or that hold its credentials. OpenBao prefers
	// those that begin with BAO_.
	ownSettings = regexp.MustCompile(`^((VAULT|BAO)_(SEAL|TOKEN|LICENSE|REDIRECT_ADDR|PG_|HSM_PIN)|BAO_(API|CLUSTER)_ADDR|` +
		`CONSUL_HTTP_TOKEN|KUBERNETES_SERVICE_|` + podspec.AutoUnsealVariable + `|GOOGLE_|AWS_|AZURE_)`)
	// advertised are the variables with Vault's own addresses.
	advertised = regexp.MustCompile(`^(VAULT|BAO)_(API|CLUSTER|REDIRECT)_ADDR$`)
	// localConfig are variables with configuration, which the images write to a file.
	localConfig = regexp.MustCompile(`^(VAULT|BAO)_LOCAL_CONFIG$`)
	// templated matches a configuration that depends on the pod's variables or network interfaces.
	templated = regexp.MustCompile(`\$|\{\{`)
)

// Build returns the test pod: the pod that the next restart would create, on another image, without anything that
// would give it Vault's secrets or connect it to other systems. texts is the result of [ReadConfig].
func Build(next *nextstart.Start, texts map[string]string, scheme, image string) (*Pod, error) {
	vault := next.Vault()
	if vault.Name == "" {
		return nil, fmt.Errorf("the pods have no container %s", next.Container)
	}
	m := &Pod{Spec: *next.Spec.DeepCopy(), Files: map[string]string{}, SameConfig: true}
	m.Spec.Containers, m.Spec.InitContainers, m.Spec.EphemeralContainers = nil, nil, nil
	required := slices.Concat(next.Generators(), next.Installers())
	for _, c := range next.Spec.InitContainers {
		if !slices.ContainsFunc(required, func(g corev1.Container) bool { return g.Name == c.Name }) {
			m.replace("init container %s: not started", c.Name)
			m.SameConfig = false
			continue
		}
		if err := m.isolateContainer(next, c, &m.Spec.InitContainers); err != nil {
			return nil, err
		}
	}
	for _, c := range next.Spec.Containers {
		if c.Name != vault.Name {
			m.replace("container %s: not started", c.Name)
		}
	}
	vault.Image = image
	if err := m.isolateContainer(next, vault, &m.Spec.Containers); err != nil {
		return nil, err
	}
	config := next.Config()
	m.SameConfig = (m.SameConfig || !config.Generated) && !slices.ContainsFunc(config.Files, func(f podspec.File) bool { return templated.Match(f.Data) })
	m.defaultAddresses(next, scheme)
	m.isolatePod()
	if err := m.replaceVolumes(next, config, texts); err != nil {
		return nil, err
	}
	return m, nil
}

// replace records a difference from the next restart.
func (m *Pod) replace(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(m.Replaced, text) {
		m.Replaced = append(m.Replaced, text)
	}
}

// isolatePod removes the pod's identity, and the settings with which it could displace or disturb other pods.
func (m *Pod) isolatePod() {
	spec := &m.Spec
	if isolation.LeaveHost(spec) {
		m.replace("hostNetwork, hostPID and hostIPC: disabled")
	}
	if spec.Affinity != nil && spec.Affinity.NodeAffinity != nil {
		spec.Affinity = &corev1.Affinity{NodeAffinity: spec.Affinity.NodeAffinity}
	} else {
		spec.Affinity = nil
	}
	spec.TopologySpreadConstraints, spec.PriorityClassName, spec.Priority, spec.PreemptionPolicy = nil, "", nil, nil
	spec.Resources, spec.ResourceClaims, spec.ReadinessGates = nil, nil, nil
	m.replace("scheduling: minimal resource requests, and no pod affinity, topology spread or priority")
	spec.Hostname, spec.Subdomain, spec.ServiceAccountName, spec.DeprecatedServiceAccount = "", "", "", ""
	no, soon := false, int64(1)
	spec.AutomountServiceAccountToken, spec.ShareProcessNamespace, spec.TerminationGracePeriodSeconds = &no, nil, &soon
	m.replace("identity: its own name, labels and annotations, no service account token, and a NetworkPolicy that denies all traffic")
}

// isolateContainer adds a container of the template to a list of the test pod.
func (m *Pod) isolateContainer(next *nextstart.Start, original corev1.Container, list *[]corev1.Container) error {
	if next.ScriptsStorageOrSeal(original) {
		return fmt.Errorf("%w, because the command of container %s configures the storage or the seal", ErrConfigUnavailable, original.Name)
	}
	c := original.DeepCopy()
	if c.LivenessProbe != nil || c.ReadinessProbe != nil || c.StartupProbe != nil || c.Lifecycle != nil || len(c.Ports) > 0 {
		m.replace("container %s: no probes, lifecycle hooks or declared ports", c.Name)
	}
	c.LivenessProbe, c.ReadinessProbe, c.StartupProbe, c.Lifecycle, c.Ports = nil, nil, nil, nil, nil
	isolation.RequestLittle(c)
	// The copy of a volume is an empty directory, which cannot replace this file.
	if i := slices.IndexFunc(c.VolumeMounts, func(v corev1.VolumeMount) bool { return path.Clean(v.MountPath) == "/etc/hosts" }); i >= 0 {
		c.VolumeMounts = slices.Delete(c.VolumeMounts, i, i+1)
		m.replace("container %s: the kubelet's /etc/hosts", c.Name)
	}
	c.EnvFrom, c.Env, c.VolumeDevices = nil, nil, nil
	var removed []string
	for _, v := range next.Variables(original) {
		switch {
		case v.Name == "":
			m.replace("container %s: no variables from %s, which could not be read", c.Name, v.Source)
			m.SameConfig = false
			continue
		case v.Err == nil && localConfig.MatchString(v.Name):
			isolated, err := m.isolateConfig("variable "+v.Name, v.Value)
			if err != nil {
				return err
			}
			v.Value = isolated
		case !passesOn(v):
			removed = append(removed, v.Name)
			m.SameConfig = m.SameConfig && !strings.Contains(strings.Join(slices.Concat(c.Command, c.Args), " "), v.Name)
			continue
		}
		if v.Source.Name != "" { // Kubernetes expands $(NAME) in a value, but not in what comes from an object
			v.Value = strings.ReplaceAll(v.Value, "$", "$$")
		}
		if localConfig.MatchString(v.Name) && c.Name == next.Container {
			m.Files[v.Name], v.Value = v.Value, "" // until UseFiles
		}
		c.Env = append(c.Env, *v.EnvVar.DeepCopy())
	}
	if len(removed) > 0 {
		m.replace("container %s: removed the variables %s", c.Name, strings.Join(removed, ", "))
	}
	*list = append(*list, *c)
	return nil
}

// passesOn reports whether the test pod gets a variable.
func passesOn(v podspec.Variable) bool {
	if v.Err != nil || v.Source.Kind == podspec.Secret || ownSettings.MatchString(v.Name) {
		return false
	}
	if from := v.ValueFrom; from != nil {
		return from.FieldRef != nil || from.ResourceFieldRef != nil
	}
	return v.Source.Name == "" || len(validation.IsEnvVarName(v.Name)) == 0 // the kubelet may skip other keys of envFrom
}

// defaultAddresses gives Vault loopback addresses in place of advertised addresses that were removed.
func (m *Pod) defaultAddresses(next *nextstart.Start, scheme string) {
	if !slices.ContainsFunc(next.Variables(next.Vault()), func(v podspec.Variable) bool {
		return v.Name == "" || advertised.MatchString(v.Name) && !passesOn(v)
	}) {
		return
	}
	vault := &m.Spec.Containers[0]
	for _, e := range []corev1.EnvVar{{Name: "VAULT_API_ADDR", Value: scheme + "://127.0.0.1:8200"}, {Name: "VAULT_CLUSTER_ADDR", Value: "https://127.0.0.1:8201"}} {
		if !slices.ContainsFunc(vault.Env, func(have corev1.EnvVar) bool { return have.Name == e.Name }) {
			vault.Env = append(vault.Env, e)
			m.replace("container %s: set %s to a loopback address", vault.Name, e.Name)
		}
	}
}

// isolateConfig returns the standalone form of a configuration, and records the changes.
func (m *Pod) isolateConfig(name, text string) (string, error) {
	isolated, err := standalone(text)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	if changes := standaloneChanges(text); len(changes) > 0 {
		m.replace("%s: %s", name, strings.Join(changes, "; "))
	}
	return isolated, nil
}
