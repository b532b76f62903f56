package tls

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	ktesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
)

// fromSpec returns the environments of the containers, using only the literal values in their specs.
func fromSpec(containers ...corev1.Container) map[string]environment {
	all := map[string]environment{}
	for _, c := range containers {
		e := environment{values: map[string]string{}}
		for _, v := range c.Env {
			e.values[v.Name] = v.Value
		}
		all[c.Name] = e
	}
	return all
}

func run(command ...string) *corev1.Probe {
	return &corev1.Probe{Exec: &corev1.ExecAction{Command: command}}
}

func hook(command ...string) *corev1.Lifecycle {
	return &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Exec: &corev1.ExecAction{Command: command}}}
}

func TestSkipsNoVerification(t *testing.T) {
	for name, c := range map[string]struct {
		container corev1.Container
		want      string
	}{
		"verifies":             {corev1.Container{Name: "vault", Command: []string{"vault", "server"}, Env: []corev1.EnvVar{{Name: "VAULT_CACERT", Value: "/ca"}, {Name: "VAULT_SKIP_VERIFY", Value: "false"}}}, ""},
		"by its environment":   {corev1.Container{Name: "vault", Env: []corev1.EnvVar{{Name: "VAULT_SKIP_VERIFY", Value: "1"}}}, "VAULT_SKIP_VERIFY=1"},
		"by its hook":          {corev1.Container{Name: "vault", Lifecycle: hook("vault", "operator", "step-down", "-tls-skip-verify")}, "preStop hook"},
		"by grouped options":   {corev1.Container{Name: "vault", Lifecycle: hook("sh", "-c", "curl -sk -X PUT https://127.0.0.1:8200/v1/sys/step-down")}, "preStop hook"},
		"by its own arguments": {corev1.Container{Name: "unseal", Args: []string{"-tls-skip-verify"}}, "command of container unseal"},
		"by a variable":        {corev1.Container{Name: "unseal", Command: []string{"sh", "-c", "export VAULT_SKIP_VERIFY=1; while true; do vault operator unseal $KEY; sleep 1; done"}}, "command of container unseal"},
		// Probes are exempt, like the kubelet's built-in probes, because they send nothing sensitive.
		"a probe":                {corev1.Container{Name: "vault", LivenessProbe: run("curl", "--insecure", "https://127.0.0.1:8200"), ReadinessProbe: run("vault", "status", "-tls-skip-verify")}, ""},
		"a word that is no flag": {corev1.Container{Name: "proxy", Args: []string{"--insecure-listen-address=:8080"}}, ""},
		"the official chart": {corev1.Container{Name: "vault", Command: []string{"/bin/sh", "-ec"}, Args: []string{
			"cp /vault/config/extraconfig-from-values.hcl /tmp/storageconfig.hcl;\n[ -n \"${HOST_IP}\" ] && sed -Ei \"s|HOST_IP|${HOST_IP?}|g\" /tmp/storageconfig.hcl;\n/usr/local/bin/docker-entrypoint.sh vault server -config=/tmp/storageconfig.hcl \n",
		}, Lifecycle: hook("/bin/sh", "-c", "sleep 5 && kill -SIGTERM $(pidof vault)")}, ""},
	} {
		caveats, err := skipsNoVerification(corev1.PodSpec{Containers: []corev1.Container{c.container}}, fromSpec(c.container))
		testutil.WantError(t, name, err, c.want)
		if len(caveats) > 0 {
			t.Errorf("%s: doubts %q", name, caveats)
		}
	}
	exporter := corev1.Container{Name: "unseal", Args: []string{"--insecure"}}
	if caveats, err := skipsNoVerification(corev1.PodSpec{Containers: []corev1.Container{exporter}}, fromSpec(exporter)); err != nil || len(caveats) != 1 {
		t.Errorf("a flag that may be about Vault: doubts %q (%v), want one", caveats, err)
	}
}

// Variables from a ConfigMap or Secret are treated like those in the template.
func TestEnvironmentOf(t *testing.T) {
	settings := &corev1.ConfigMap{Namespace: "vault", Name: "settings", Data: map[string]string{"VAULT_SKIP_VERIFY": "true", "SKIP_VERIFY": "true", "skip": "1"}}
	secret := &corev1.Secret{Namespace: "vault", Name: "settings", Data: map[string][]byte{"VAULT_SKIP_VERIFY": []byte("true"), "PASSWORD": []byte("hidden")}}
	client := fake.NewClientset(settings, secret)
	vault := &target.Target{Namespace: "vault", Client: client}
	named := corev1.LocalObjectReference{Name: "settings"}
	absent := corev1.LocalObjectReference{Name: "absent"}
	off := corev1.EnvVar{Name: "VAULT_SKIP_VERIFY", Value: "false"}
	for name, c := range map[string]struct {
		container corev1.Container
		want      bool
	}{
		"all of a ConfigMap":       {corev1.Container{EnvFrom: []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: named}}}}, true},
		"with a prefix":            {corev1.Container{EnvFrom: []corev1.EnvFromSource{{Prefix: "BAO_", ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: named}}}}, true},
		"with another prefix":      {corev1.Container{EnvFrom: []corev1.EnvFromSource{{Prefix: "MY_", ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: named}}}}, false},
		"all of a Secret":          {corev1.Container{EnvFrom: []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{LocalObjectReference: named}}}}, true},
		"one that is not there":    {corev1.Container{EnvFrom: []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{LocalObjectReference: absent}}}}, false},
		"overruled":                {corev1.Container{Env: []corev1.EnvVar{off}, EnvFrom: []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: named}}}}, false},
		"a key of a ConfigMap":     {corev1.Container{Env: []corev1.EnvVar{{Name: "VAULT_SKIP_VERIFY", ValueFrom: &corev1.EnvVarSource{ConfigMapKeyRef: &corev1.ConfigMapKeySelector{LocalObjectReference: named, Key: "skip"}}}}}, true},
		"a key of a Secret":        {corev1.Container{Env: []corev1.EnvVar{{Name: "VAULT_SKIP_VERIFY", ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{LocalObjectReference: named, Key: "VAULT_SKIP_VERIFY"}}}}}, true},
		"a field of the pod":       {corev1.Container{Env: []corev1.EnvVar{{Name: "POD_IP", ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "status.podIP"}}}}}, false},
		"a Secret for other needs": {corev1.Container{Env: []corev1.EnvVar{{Name: "AWS_SECRET_ACCESS_KEY", ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{LocalObjectReference: named, Key: "PASSWORD"}}}}}, false},
	} {
		e, err := environmentOf(t.Context(), vault, c.container)
		if err != nil || (e.skips() != "") != c.want || len(e.hidden) > 0 {
			t.Errorf("%s: %+v (%v), want the verification off: %t", name, e, err, c.want)
		}
		if slices.Contains(slices.Collect(maps.Values(e.values)), "hidden") {
			t.Errorf("%s: a secret was kept", name)
		}
	}
	client.PrependReactor("get", "secrets", func(ktesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: "secrets"}, "settings", nil)
	})
	c := corev1.Container{Name: "vault", EnvFrom: []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{LocalObjectReference: named}}}}
	e, err := environmentOf(t.Context(), vault, c)
	if err != nil || len(e.hidden) != 1 {
		t.Fatalf("a Secret that may not be read: %+v (%v)", e, err)
	}
	caveats, err := skipsNoVerification(corev1.PodSpec{Containers: []corev1.Container{c}}, map[string]environment{"vault": e})
	if err != nil || len(caveats) != 1 || !strings.Contains(caveatsError(caveats).Error(), "no permission to read Secret settings") {
		t.Errorf("doubts %q (%v), want the Secret among them", caveats, err)
	}
}

func TestNeverReady(t *testing.T) {
	const blame = `{"msg":"Vault does not answer","error":"TLS with Vault as \"localhost\": tls: failed to verify certificate: x509: certificate signed by unknown authority"}`
	for name, c := range map[string]struct {
		seen impostorResult
		want string
	}{
		"the sidecar keeps it unready":  {impostorResult{answered: 9, sidecar: blame}, ""},
		"the probe itself verifies":     {impostorResult{refused: 9, noSidecar: true}, ""},
		"a pod that became ready":       {impostorResult{answered: 2, ready: time.Now()}, "became Ready"},
		"no connections":                {impostorResult{}, "no client connected"},
		"unready for some other reason": {impostorResult{answered: 9, sidecar: "custody is away"}, "no client rejected the certificate"},
	} {
		testutil.WantError(t, name, mismatch(t, c.seen, beProbed(&conformance.Case{}), stayUnready(), haveCertificateRejected(&conformance.Case{})), c.want)
	}
}

// An impostor is observed for as long as the slowest probe needs, regardless of which client connected first.
func TestWatchFor(t *testing.T) {
	for name, c := range map[string]struct {
		probes []*corev1.Probe
		want   time.Duration
	}{
		"none":             {[]*corev1.Probe{nil}, impostorWatch},
		"quick ones":       {[]*corev1.Probe{{PeriodSeconds: 1, TimeoutSeconds: 2}, {PeriodSeconds: 2, TimeoutSeconds: 2}}, impostorWatch},
		"by default":       {[]*corev1.Probe{{PeriodSeconds: 1}, {}}, 21 * time.Second},
		"the common chart": {[]*corev1.Probe{{InitialDelaySeconds: 5, PeriodSeconds: 5, TimeoutSeconds: 3, SuccessThreshold: 1}}, 18 * time.Second},
		"more than once":   {[]*corev1.Probe{{PeriodSeconds: 10, SuccessThreshold: 3}}, 41 * time.Second},
	} {
		var spec corev1.PodSpec
		for _, p := range c.probes {
			spec.Containers = append(spec.Containers, corev1.Container{ReadinessProbe: p})
		}
		if got := watchFor(spec, "vault"); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestALongTimeoutExtendsTheWatchUnlessTheMockIsProbed(t *testing.T) {
	slow := &corev1.Probe{PeriodSeconds: 2, TimeoutSeconds: 60}
	for container, want := range map[string]time.Duration{"vault": impostorWatch, "sidecar": 64 * time.Second} {
		spec := corev1.PodSpec{Containers: []corev1.Container{{Name: container, ReadinessProbe: slow}}}
		if got := watchFor(spec, "vault"); got != want {
			t.Errorf("a probe of container %s: got %s, want %s", container, got, want)
		}
	}
}

func TestLastCounts(t *testing.T) {
	answered, refused := lastCounts("{\"level\":\"INFO\"}\n{\"answered\":0,\"refused\":0}\n{\"answered\":3,\"refused\":1}\nx\n")
	if answered != 3 || refused != 1 {
		t.Errorf("counted %d and %d", answered, refused)
	}
}

// A node that runs two Vaults has no room for the requests of a third.
func TestImpostorRequestsFewResources(t *testing.T) {
	full := corev1.ResourceRequirements{
		Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("500m")},
		Limits:   corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("16Mi")},
	}
	template := corev1.PodTemplateSpec{Spec: corev1.PodSpec{
		InitContainers: []corev1.Container{{Name: "init", Resources: full}},
		Containers:     []corev1.Container{{Name: "vault", Resources: full}, {Name: "bootstrap", Resources: full}},
	}}
	i := &impostor{target: &target.Target{Container: "vault", SidecarContainer: "bootstrap"}, image: "registry.test/prober"}
	spec := i.manifest(template, "impostor", "run").Spec
	for _, c := range append(spec.InitContainers, spec.Containers...) {
		if got := c.Resources.Requests.Cpu().String() + " " + c.Resources.Requests.Memory().String(); got != "10m 16Mi" {
			t.Errorf("container %s requests %s, want 10m and its memory limit", c.Name, got)
		}
	}
}

func TestImpostorManifest(t *testing.T) {
	yes := true
	template := corev1.PodTemplateSpec{
		Labels: map[string]string{"app.kubernetes.io/name": "vault", testpod.InstanceLabel: "vault", "component": "server"},
		Spec: corev1.PodSpec{
			PriorityClassName: "high", Affinity: &corev1.Affinity{},
			Containers: []corev1.Container{
				{Name: "vault", Image: "vault", Command: []string{"vault"}, ReadinessProbe: &corev1.Probe{PeriodSeconds: 2}, LivenessProbe: &corev1.Probe{},
					SecurityContext: &corev1.SecurityContext{ReadOnlyRootFilesystem: &yes}, VolumeMounts: []corev1.VolumeMount{{Name: "data"}}},
				{Name: "bootstrap", Image: "bootstrap", Args: []string{"-peers=https://vault-0:8200", "-listen=:8210"}, ReadinessProbe: &corev1.Probe{PeriodSeconds: 1},
					Env: []corev1.EnvVar{{Name: "CUSTODY_ENDPOINT", ValueFrom: &corev1.EnvVarSource{}}}, VolumeMounts: []corev1.VolumeMount{{Name: "data"}}},
			},
		},
	}
	i := &impostor{target: &target.Target{Namespace: "vault", Container: "vault", SidecarContainer: "bootstrap"}}
	if c := kube.Container(i.manifest(template, "impostor", "run").Spec, "vault"); c.Image != "vault" || len(c.Command) == 0 || c.Args[0] != "impostor" {
		t.Errorf("without a prober image, the container is %+v, want Vault's image waiting for the prober", c)
	}
	i.image = "registry.test/prober"
	pod := i.manifest(template, "impostor", "run")
	vault, sidecar := pod.Spec.Containers[0], pod.Spec.Containers[1]
	template.Spec.Containers[0].ReadinessProbe = run("vault", "status")
	if again := i.manifest(template, "impostor", "run"); again.Spec.Containers[0].ReadinessProbe != nil {
		t.Error("the impostor has an exec probe that requires Vault's image")
	}
	if vault.Args[0] != "impostor" || vault.Command != nil || vault.ReadinessProbe == nil || vault.LivenessProbe != nil || len(vault.VolumeMounts) > 0 || vault.SecurityContext == nil {
		t.Errorf("in Vault's place there is %+v", vault)
	}
	env := map[string]string{}
	for _, e := range sidecar.Env {
		env[e.Name] = e.Value
	}
	if env["CUSTODY_ENDPOINT"] != nowhere || env["FENCE"] != "false" || strings.Join(sidecar.Args, " ") != "-listen=:8210" || sidecar.ReadinessProbe == nil {
		t.Errorf("the sidecar is %+v", sidecar)
	}
	if pod.Spec.ActiveDeadlineSeconds == nil || pod.Labels[kube.ManagedByLabel] != kube.ManagedBy {
		t.Error("the impostor lacks a deadline or the managed-by label")
	}
	if pod.Spec.PriorityClassName != "" || pod.Labels[target.RunLabel] != "run" || len(pod.Spec.Volumes) != 1 || pod.Spec.Volumes[0].EmptyDir == nil {
		t.Errorf("the pod is %+v", pod)
	}
}

// Neither a Service nor the StatefulSet selects an impostor, whichever labels the deployment uses.
func TestImpostorMatchesNoSelector(t *testing.T) {
	common := map[string]string{"app.kubernetes.io/name": "vault", testpod.InstanceLabel: "vault", "component": "server"}
	operators := map[string]string{"app.kubernetes.io/name": "vault", "vault_cr": "vault"}
	for name, c := range map[string]struct {
		labels, set map[string]string
		services    []map[string]string
		without     string // the label that is removed; empty if removing one is not enough
		want        string
	}{
		"a common chart":                  {common, common, []map[string]string{common}, testpod.InstanceLabel, ""},
		"the Service of the active pod":   {common, common, []map[string]string{{testpod.InstanceLabel: "vault", target.ActiveLabel: "true"}}, testpod.InstanceLabel, ""},
		"bank-vaults":                     {operators, operators, []map[string]string{operators}, "app.kubernetes.io/name", ""},
		"a Service that asks for less":    {common, common, []map[string]string{{"component": "server"}}, "component", ""},
		"Services that differ in that":    {operators, operators, []map[string]string{{"vault_cr": "vault"}, {"app.kubernetes.io/name": "vault"}}, "", "endpoint of Service"},
		"a StatefulSet without selection": {common, nil, nil, "", "would match the StatefulSet's selector"},
	} {
		i := &impostor{target: &target.Target{Selector: labels.SelectorFromSet(c.set)}}
		var services []corev1.Service
		for _, selector := range c.services {
			services = append(services, corev1.Service{Spec: corev1.ServiceSpec{Selector: selector}})
		}
		marks := maps.Clone(c.labels)
		marks[kube.ManagedByLabel], marks[target.RunLabel] = kube.ManagedBy, "run"
		got, err := i.unselectedLabels(marks, services)
		testutil.WantError(t, name, err, c.want)
		if _, has := got[c.without]; has || got[target.RunLabel] == "" || len(got) != len(marks)-min(len(c.without), 1) {
			t.Errorf("%s: the impostor bears %v, want it without %q", name, got, c.without)
		}
	}
}

// A command counts as verifying only if it is fully understood and must fail on an invalid certificate.
func TestTrustOfACommand(t *testing.T) {
	const health = "https://127.0.0.1:8200/v1/sys/health?standbyok=true"
	sh := func(text string) []string { return []string{"/bin/sh", "-c", text} }
	env := func(pairs ...string) environment {
		e := environment{values: map[string]string{}}
		for _, pair := range pairs {
			name, value, _ := strings.Cut(pair, "=")
			e.values[name] = value
		}
		return e
	}
	plainHTTP, unread := env("VAULT_ADDR=http://127.0.0.1:8200"), environment{hidden: []string{"no permission to read Secret settings"}}
	for name, c := range map[string]struct {
		env     environment
		command []string
		want    trust
	}{
		"vault":                        {env("VAULT_ADDR=https://127.0.0.1:8200"), []string{"/bin/sh", "-ec", "vault status"}, verifies},
		"OpenBao":                      {env(), []string{"bao", "status"}, verifies},
		"curl":                         {env(), []string{"curl", "--fail", health}, verifies},
		"curl with a CA":               {env(), []string{"curl", "-fsS", "--cacert", "/ca.crt", "-o/dev/null", health}, verifies},
		"an option with a k for value": {env(), []string{"curl", "-fokay", health}, verifies},
		"a value that looks like one":  {env(), []string{"curl", "-fH", "-k", health}, verifies},
		"a pod's address":              {env(), sh(`curl -f "https://$POD_IP:8200/v1/sys/health"`), verifies},
		"an answer that is looked at":  {env(), sh("curl -fs " + health + " | grep -q '\"sealed\":false'"), verifies},
		"an exit code of its own":      {env(), sh("vault status >/dev/null || exit 1"), verifies},
		"one of two":                   {env(), sh("test -e /ready && vault status"), verifies},
		"with a time limit":            {env(), []string{"timeout", "3", "vault", "status"}, verifies},
		"in a group that ends at once": {env(), []string{"sh", "-ec", "vault status\necho ready"}, verifies},
		"a flag that is off":           {env(), []string{"vault", "status", "-tls-skip-verify=false"}, verifies},

		"the official chart":         {env(), []string{"/bin/sh", "-ec", "vault status -tls-skip-verify"}, skips},
		"grouped options":            {env(), sh("curl -sk " + health), skips},
		"more of them":               {env(), sh("curl -fsSk " + health), skips},
		"before a value":             {env(), []string{"curl", "-skm3", health}, skips},
		"the long one":               {env(), []string{"curl", "--insecure", health}, skips},
		"a variable of the command":  {env(), sh("VAULT_SKIP_VERIFY=1 vault status"), skips},
		"one that is exported":       {env(), sh("export VAULT_SKIP_VERIFY=true\nvault status"), skips},
		"one by env":                 {env(), []string{"env", "VAULT_SKIP_VERIFY=1", "vault", "status"}, skips},
		"one of the container":       {env("VAULT_SKIP_VERIFY=1"), []string{"vault", "status"}, skips},
		"options in a variable":      {env(), sh("OPTS='-s -k'; curl $OPTS " + health), skips},
		"options of the container":   {env("OPTS=-sk"), sh("curl $OPTS " + health), skips},
		"wget":                       {env(), []string{"wget", "--no-check-certificate", "-qO-", health}, skips},
		"a listener without":         {plainHTTP, []string{"vault", "status"}, skips},
		"curl in clear":              {env(), []string{"curl", "http://127.0.0.1:8200/v1/sys/health"}, skips},
		"an address in clear":        {env(), []string{"vault", "status", "-address", "http://127.0.0.1:8200"}, skips},
		"one that skips, and is all": {env(), sh("curl -k " + health + " || exit 1"), skips},

		"a wget of BusyBox":              {env(), []string{"wget", "-q", "-O-", health}, unclear},
		"a port alone":                   {env(), []string{"nc", "-z", "127.0.0.1", "8200"}, unclear},
		"unknown options":                {env(), sh("curl $OPTS " + health), unclear},
		"options in a file":              {env(), []string{"curl", "-K", "/etc/curlrc", health}, unclear},
		"a variable made up":             {env(), sh("export VAULT_SKIP_VERIFY=$(cat /skip); vault status"), unclear},
		"variables that may not be read": {unread, []string{"vault", "status"}, unclear},
		"a failure that is ignored":      {env(), sh("vault status || true"), unclear},
		"a failure in between":           {env(), sh("vault status; echo done"), unclear},
		"a negated command":              {env(), sh("! vault status"), unclear},
		"a file":                         {env(), []string{"/bin/sh", "/probe.sh"}, unclear},
		"no server":                      {env(), []string{"vault", "version"}, unclear},
		"a syntax error":                 {env(), sh("vault status ("), unclear},
		"no command":                     {env(), nil, unclear},
	} {
		vault := corev1.Container{Name: "vault", ReadinessProbe: run(c.command...)}
		own := readinessOf(corev1.PodSpec{Containers: []corev1.Container{vault}}, "vault", map[string]environment{"vault": c.env})
		if own.trust != c.want {
			t.Errorf("%s (%q): %d, want %d", name, c.command, own.trust, c.want)
		}
	}
	if own := readinessOf(corev1.PodSpec{Containers: []corev1.Container{{Name: "vault", ReadinessProbe: &corev1.Probe{}}}}, "vault", nil); own.command != "" {
		t.Errorf("a probe of the kubelet's own is the command %q", own.command)
	}
}

// The Vault container's probe cannot run against an impostor, so its definition decides the result if no other
// container has a readiness probe.
func TestOnlyReadinessProbe(t *testing.T) {
	r := &conformance.Case{}
	if err := (readiness{"vault status -tls-skip-verify", skips}).evaluateDefinition(r); !conformance.IsFailure(err) || !strings.Contains(err.Error(), "server.extraContainers") {
		t.Errorf("a probe that skips verification: %v, want a failure that names the fix", err)
	}
	if err := (readiness{}).evaluateDefinition(r); !conformance.IsFailure(err) || !strings.Contains(err.Error(), "the kubelet's built-in probes never do") {
		t.Errorf("one of the kubelet's own: %v, want it to fail", err)
	}
	if err := (readiness{"/probe.sh", unclear}).evaluateDefinition(r); err == nil || conformance.IsFailure(err) {
		t.Errorf("an unreadable probe: %v, want inconclusive", err)
	}
	spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "vault", ReadinessProbe: run("vault", "status")}, {Name: "exporter"}}}
	if othersProbed(spec, "vault") {
		t.Error("a container without a probe is counted")
	}
	spec.Containers[1].ReadinessProbe = run("vault", "status")
	if !othersProbed(spec, "vault") {
		t.Error("a container with a probe is not counted")
	}
}
