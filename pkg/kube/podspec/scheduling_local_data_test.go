package podspec

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestCheckLocalData(t *testing.T) {
	type edit = func(*nodePool)
	hostPath := &corev1.HostPathVolumeSource{Path: "/srv/vault"}
	hostVolume := func(p *nodePool) { p.volume.Spec.HostPath = hostPath }
	inline := func(p *nodePool) { p.pods[0].Spec.Volumes[0].VolumeSource = corev1.VolumeSource{HostPath: hostPath} }
	driver := func(name string) edit {
		return func(p *nodePool) { p.volume.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: name} }
	}
	selector := func(p *nodePool) { p.pods[0].Spec.NodeSelector[corev1.LabelHostname] = "node-0" }
	nodeName := func(p *nodePool) { p.set.Spec.Template.Spec.NodeName = "node-0" }
	noSpare := func(p *nodePool) { p.nodes[3].Labels["pool"] = "other" }
	denied := func(p *nodePool) { deny("get persistentvolumes")(p.cluster) }
	dataIn := func(dir string) edit {
		return func(p *nodePool) {
			p.neighbors = append(p.neighbors, &corev1.ConfigMap{
				Namespace: "vault", Name: "config",
				Data: map[string]string{"vault.hcl": `storage "raft" { path = "` + dir + `" }`},
			})
			spec, config := &p.pods[0].Spec, &corev1.ConfigMapVolumeSource{}
			config.Name = "config"
			spec.Volumes = append(spec.Volumes, corev1.Volume{Name: "config", ConfigMap: config})
			vault := &spec.Containers[1]
			vault.Command = []string{"vault", "server", "-config=/config/vault.hcl"}
			vault.VolumeMounts = append(vault.VolumeMounts, corev1.VolumeMount{Name: "config", MountPath: "/config"})
		}
	}
	for name, c := range map[string]struct {
		edits []edit
		all   bool
		want  string
	}{
		"a network disk":                 {edits: []edit{driver("pd.csi.storage.gke.io")}},
		"a hostPath PersistentVolume":    {edits: []edit{hostVolume}, want: "could start on node node-3"},
		"a hostPath driver":              {edits: []edit{driver("hostpath.csi.k8s.io")}, want: "nodeAffinity"},
		"a hostPath in the pod":          {edits: []edit{inline}, want: "is a hostPath on node node-0"},
		"with node affinity":             {edits: []edit{hostVolume, volumeOn("node-0")}},
		"with affinity to several nodes": {edits: []edit{hostVolume, volumeOn("node-0", "node-3")}, want: "node-3"},
		"with a node selector":           {edits: []edit{hostVolume, selector}},
		"with a node name":               {edits: []edit{inline, nodeName}},
		"the other nodes have a pod":     {edits: []edit{hostVolume, noSpare}},
		"all pods can swap their nodes":  {edits: []edit{hostVolume, noSpare}, all: true, want: "node-1"},
		"the storage is on that volume":  {edits: []edit{inline, dataIn("/vault/data/raft")}, want: "hostPath"},
		"the storage is elsewhere":       {edits: []edit{inline, dataIn("/raft")}},
		"an unreadable volume":           {edits: []edit{denied}, want: "persistentvolumes"},
	} {
		t.Run(name, func(t *testing.T) {
			pool := newNodePool()
			for _, apply := range c.edits {
				apply(pool)
			}
			deleted := pool.pods[:1]
			if c.all {
				deleted = pool.pods
			}
			expectRefusal(t, CheckLocalData(t.Context(), pool.clientOfAll(t), "vault", nil, deleted...), c.want)
		})
	}
}
