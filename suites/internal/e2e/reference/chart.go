package reference

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	valuesutil "helm.sh/helm/v4/pkg/chart/common/util"
	chart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/engine"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/imitation"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
	"github.com/vaultproof/vaultproof/suites/internal/lint/helmchart"
)

// renameRelease adapts the files of deploy/chart, which are for the release "vault" in the namespace "vault".
var renameRelease = strings.NewReplacer(
	"instance: vault", "instance: "+Release, "namespace: vault", "namespace: "+Namespace,
	"ServiceAccount, name: vault", "ServiceAccount, name: "+StatefulSet,
	"vault-internal", StatefulSet+"-internal", "https://vault-", "https://"+StatefulSet+"-",
	"vault-0", StatefulSet+"-0", "vault-1", StatefulSet+"-1", "vault-2", StatefulSet+"-2",
)

// Values returns the Helm values for an image of Vault: those of deploy/chart, adapted as its README says.
func (i Installation) Values(t testing.TB, image string) []byte {
	t.Helper()
	repository, tag := kube.SplitTag(image)
	text := renameRelease.Replace(read(t, deploy.FS, "chart/values.yaml"))
	for pattern, replacement := range map[string]string{
		`seal "\w+" \{[^}]*\}`: sealStanza,
		`tag: \S+`:             "repository: " + repository + "\n    tag: " + tag,
		`hashicorp/vault:\S+`:  image,
		// Each start of the CLI is expensive on a test machine, so the probe verifies the certificate only once.
		`\[vault, status\]`: `[/bin/sh, -ec, "test -e /tmp/verified || vault status; : >/tmp/verified"]`,
	} {
		expression := regexp.MustCompile(pattern)
		if !expression.MatchString(text) {
			t.Fatalf("deploy/chart/values.yaml no longer matches %s", pattern)
		}
		text = expression.ReplaceAllLiteralString(text, replacement)
	}
	var hardened, additions fields
	harness.Must(t, yaml.Unmarshal([]byte(text), &hardened))
	harness.Must(t, yaml.Unmarshal([]byte(i.expand(t, "values.yaml")), &additions))
	values, err := yaml.Marshal(valuesutil.CoalesceTables(additions, hardened))
	harness.Must(t, err)
	return values
}

func (i Installation) renderChart(t testing.TB, image string) (objects kube.Objects) {
	values := i.Values(t, image)
	if i.Chart == "" {
		return imitateChart(t, values)
	}
	file := testutil.WriteFile(t, filepath.Join(t.TempDir(), "values.yaml"), string(values))
	set, err := helmchart.Read(t.Context(), nil, helmchart.Options{Chart: i.Chart, Release: Release, Namespace: Namespace}, file)
	harness.Must(t, err)
	for _, object := range set.Objects {
		objects = append(objects, object.Unstructured)
	}
	return withoutKinds(objects, "Pod") // the chart's test
}

// serverValues are the values below "server" that the shape of the imitation does not express.
type serverValues struct {
	Image       struct{ Repository, Tag string }
	StatefulSet struct {
		SecurityContext struct {
			Pod       *corev1.PodSecurityContext
			Container *corev1.SecurityContext
		}
	}
	ReadinessProbe struct {
		Path                               string
		InitialDelaySeconds, PeriodSeconds int32
	}
	HA struct {
		APIAddr string
		Raft    struct{ Config string }
	}
	Resources                     corev1.ResourceRequirements
	TopologySpreadConstraints     []corev1.TopologySpreadConstraint
	HostAliases                   []corev1.HostAlias
	ExtraEnvironmentVars          map[string]string
	ExtraContainers               []corev1.Container
	Volumes                       []corev1.Volume
	VolumeMounts                  []corev1.VolumeMount
	PostStart                     []string
	PreStopSleepSeconds           int
	TerminationGracePeriodSeconds *int64
}

// imitateChart applies the values to package imitation's manifests, because the project does not contain the chart.
func imitateChart(t testing.TB, text []byte) kube.Objects {
	var values struct{ Server serverValues }
	harness.Must(t, yaml.Unmarshal(text, &values))
	shape := imitation.Shape{
		InNamespace: Namespace, Release: Release, Image: values.Server.Image.Repository + ":" + values.Server.Image.Tag,
		Replicas: replicas, Storage: imitation.Raft, TLS: true, ReadyOnly: true, NodeIDs: true,
	}
	rendered, err := shape.Render()
	harness.Must(t, err)
	// deploy/chart/objects.yaml replaces these.
	objects := withoutKinds(slices.Concat(rendered.Cluster, rendered.Vault), "Namespace", "Role", "RoleBinding", "PodDisruptionBudget")
	objects.Find("ClusterRoleBinding", Namespace+"-server-binding").SetName(StatefulSet + "-server-binding")
	edit(t, objects.Find("StatefulSet", StatefulSet), values.Server.applyTo)

	// The configuration is itself a Helm template.
	config := &chart.Chart{
		Metadata:  &chart.Metadata{Name: "vault"},
		Templates: []*common.File{{Name: "config", Data: []byte(values.Server.HA.Raft.Config)}},
	}
	all, err := common.ReadValues(text)
	harness.Must(t, err)
	files, err := engine.Render(config, common.Values{"Values": all})
	harness.Must(t, err)
	harness.Must(t, objects.Set("ConfigMap", StatefulSet+"-config", files["vault/config"], "data", shape.ConfigKey()))
	return objects
}

func (s serverValues) applyTo(set *appsv1.StatefulSet) {
	audit := set.Spec.VolumeClaimTemplates[0]
	audit.Name = "audit"
	set.Spec.VolumeClaimTemplates = append(set.Spec.VolumeClaimTemplates, audit)

	pod := &set.Spec.Template.Spec
	pod.SecurityContext = s.StatefulSet.SecurityContext.Pod
	pod.TopologySpreadConstraints = s.TopologySpreadConstraints
	pod.TerminationGracePeriodSeconds = s.TerminationGracePeriodSeconds
	pod.HostAliases = s.HostAliases
	pod.Volumes = append(slices.DeleteFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == "tls" }), s.Volumes...)
	pod.Containers = append(pod.Containers, s.ExtraContainers...)

	vault := &pod.Containers[0]
	vault.SecurityContext = s.StatefulSet.SecurityContext.Container
	vault.Resources = s.Resources
	vault.VolumeMounts = slices.Concat(
		slices.DeleteFunc(vault.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == "tls" }),
		s.VolumeMounts, []corev1.VolumeMount{{Name: audit.Name, MountPath: "/vault/audit"}})
	testpod.SetEnv(vault, corev1.EnvVar{Name: "VAULT_API_ADDR", Value: s.HA.APIAddr})
	for _, name := range slices.Sorted(maps.Keys(s.ExtraEnvironmentVars)) {
		testpod.SetEnv(vault, corev1.EnvVar{Name: name, Value: s.ExtraEnvironmentVars[name]})
	}
	vault.Lifecycle.PostStart = &corev1.LifecycleHandler{Exec: &corev1.ExecAction{Command: s.PostStart}}
	vault.Lifecycle.PreStop.Exec.Command[2] = fmt.Sprintf("sleep %d && kill -SIGTERM $(pidof vault)", s.PreStopSleepSeconds)
	vault.ReadinessProbe.InitialDelaySeconds = s.ReadinessProbe.InitialDelaySeconds
	vault.ReadinessProbe.PeriodSeconds = s.ReadinessProbe.PeriodSeconds
	vault.ReadinessProbe.ProbeHandler = corev1.ProbeHandler{
		HTTPGet: &corev1.HTTPGetAction{Scheme: corev1.URISchemeHTTPS, Port: intstr.FromInt(8200), Path: s.ReadinessProbe.Path},
	}
}
