package bootstrap

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestFormOneCluster(t *testing.T) {
	named := func(name string) (pod corev1.Pod) { pod.Name = name; return pod }
	unreachable := target.PodState{Pod: named("vault-2"), Err: errors.New("certificate signed by unknown authority")}
	ok := func(pod, id string) target.PodState {
		return target.PodState{Pod: named(pod), ClusterID: id, Initialized: true}
	}
	for name, c := range map[string]struct {
		ids  []target.PodState
		want string
	}{
		"one":             {[]target.PodState{ok("vault-0", "a"), ok("vault-1", "a")}, ""},
		"two clusters":    {[]target.PodState{ok("vault-0", "a"), ok("vault-1", "b"), ok("vault-2", "a")}, "a on vault-0, vault-2; b on vault-1"},
		"not initialised": {[]target.PodState{ok("vault-0", "a"), {Pod: named("vault-1")}}, "vault-1 reports initialized=false"},
		"sealed":          {[]target.PodState{{Pod: named("vault-0"), Initialized: true, Sealed: true}}, "vault-0 reports sealed=true"},
		"no id":           {[]target.PodState{ok("vault-0", "")}, "no cluster_id"},
		"one is silent":   {[]target.PodState{ok("vault-0", "a"), unreachable}, "insufficient evidence: cannot query pod vault-2: certificate signed"},
		"none answers":    {[]target.PodState{unreachable}, "insufficient evidence"},
		"two and silence": {[]target.PodState{ok("vault-0", "a"), unreachable, ok("vault-1", "b")}, "reports 2 cluster_ids"},
	} {
		err := matchResult(c.ids, formOneCluster())
		testutil.WantError(t, name, err, c.want)
	}
}
