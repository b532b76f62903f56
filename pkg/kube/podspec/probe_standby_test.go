package podspec

import (
	"errors"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

func TestReadinessOfStandby(t *testing.T) {
	script := func(text string) *corev1.Probe { return execProbe("/bin/sh", "-ec", text) }
	for name, c := range map[string]struct {
		vault, sidecar *corev1.Probe
		image          string
		want           StandbyReadiness
	}{
		"no probe":          {},
		"TCP":               {vault: &corev1.Probe{TCPSocket: &corev1.TCPSocketAction{}}},
		"standbyok":         {vault: httpProbe("/v1/sys/health?standbyok=true")},
		"standbycode=204":   {vault: httpProbe("/v1/sys/health?standbycode=204")},
		"sys/leader":        {vault: httpProbe("/v1/sys/leader")},
		"vault status":      {vault: script("vault status -tls-skip-verify")},
		"unsealed":          {vault: script("vault status | grep -q 'Sealed *false'")},
		"curl without fail": {vault: script("curl -s $VAULT_ADDR/v1/sys/health")},
		"an exporter":       {vault: script("vault status"), sidecar: httpProbe("/healthz")},

		"sys/health":         {vault: httpProbe("/v1/sys/health"), want: StandbyNotReady},
		"standbyok=false":    {vault: httpProbe("v1/sys/health?standbyok=false"), want: StandbyNotReady},
		"standbycode=503":    {vault: httpProbe("/v1/sys/health?standbycode=503&sealedcode=204"), want: StandbyNotReady},
		"only perfstandbyok": {vault: httpProbe("/v1/sys/health?perfstandbyok=true"), want: StandbyNotReady},
		"wget":               {vault: script("wget -q --spider $VAULT_ADDR/v1/sys/health"), want: StandbyNotReady},
		"HA Mode":            {vault: script("vault status | grep -qE 'HA Mode +active'"), want: StandbyNotReady},
		"not standby":        {vault: script("vault status && ! vault status | grep -q standby"), want: StandbyNotReady},
		"is_self":            {vault: script(`curl -s $VAULT_ADDR/v1/sys/leader | grep -q '"is_self":true'`), want: StandbyNotReady},
		"in a sidecar":       {vault: script("vault status"), sidecar: httpProbe("/v1/sys/health"), want: StandbyNotReady},
		"Enterprise":         {vault: httpProbe("/v1/sys/health"), image: "vault-enterprise:1.21.4-ent", want: StandbyNotReady},

		"a script":            {vault: execProbe("/probe.sh"), want: StandbyUnclear},
		"jq":                  {vault: script("vault status -format=json | jq -e .is_self"), want: StandbyUnclear},
		"an unknown field":    {vault: script("vault status | grep -q 'Raft Applied'"), want: StandbyUnclear},
		"a bare standbyok":    {vault: httpProbe("/v1/sys/health?standbyok"), want: StandbyUnclear},
		"rewritten by Istio":  {vault: httpProbe("/app-health/vault/readyz"), want: StandbyUnclear},
		"performance standby": {vault: httpProbe("/v1/sys/health?standbyok=true"), image: "vault-enterprise:1.21.4-ent", want: StandbyUnclear},
	} {
		spec := corev1.PodSpec{Containers: []corev1.Container{
			{Name: "other", ReadinessProbe: c.sidecar}, {Name: "vault", Image: c.image, ReadinessProbe: c.vault},
		}}
		if got := ReadinessOfStandby(spec, "vault"); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
		if probe := ActiveProbe(spec, "vault"); (probe == nil) != (c.want == StandbyReady) {
			t.Errorf("%s: the probe for the active pod is %v", name, probe)
		}
	}
}

func TestAPodThatMightNotBeRecreatedIsNotDeleted(t *testing.T) {
	for name, c := range map[string]struct {
		policy   appsv1.PodManagementPolicyType
		path     string
		replicas int32
		claims   int
		refused  bool
	}{
		"ordered":                  {appsv1.OrderedReadyPodManagement, "/v1/sys/health", 3, 0, true},
		"two pods with their data": {"", "/v1/sys/health", 2, 1, true},
		"two pods without data":    {"", "/v1/sys/health", 2, 0, false},
		"parallel":                 {appsv1.ParallelPodManagement, "/v1/sys/health", 3, 1, false},
		"standbys are Ready":       {"", "/v1/sys/health?standbyok=true", 3, 1, false},
	} {
		set := &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{
			PodManagementPolicy: c.policy, Replicas: &c.replicas, VolumeClaimTemplates: make([]corev1.PersistentVolumeClaim, c.claims),
		}}
		set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "vault", ReadinessProbe: httpProbe(c.path)}}
		err := restart{container: "vault", controller: &controller{set: set}}.checkOrder()
		if errors.Is(err, ErrWaitsForStandby) != c.refused {
			t.Errorf("%s: got %v, want a refusal: %t", name, err, c.refused)
		}
	}
}
