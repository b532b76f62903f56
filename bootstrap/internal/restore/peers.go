package restore

import (
	"context"

	"github.com/vaultproof/vaultproof/bootstrap/kube"
)

// useKubernetes enables the steps that require the Kubernetes API, if it is available.
func (r *restore) useKubernetes(c config, env func(string) (string, bool)) {
	client, err := kube.New(kube.FromEnv(c.kubeToken, env))
	r.user = c.User(r.ring, c.pod, client)
	if err != nil {
		r.log.Warn("not using the Kubernetes API: a pod that tries to join too early can take several minutes to join", "reason", err.Error())
		return
	}
	r.restart = client.Restart
}

// joinedEarly returns the pods that tried to join before the data was restored. Such a pod holds a join challenge that
// no unseal key can answer. It was empty, so reporting itself as initialized gives it away, as does not responding
// while it tries the keys.
func (r *restore) joinedEarly(ctx context.Context) (pods []string) {
	for _, pod := range r.answered {
		if st, err := r.peers[pod].SealStatus(ctx); err != nil || st.Initialised {
			pods = append(pods, pod)
		}
	}
	return pods
}

// rejoin restarts the pods that joinedEarly returned. They have no data.
func (r *restore) rejoin(ctx context.Context, pods []string) {
	for _, pod := range pods {
		if r.restart == nil {
			r.log.Warn("a pod tried to join too early and can take several minutes to retry; delete the pod to speed this up", "pod", pod)
			continue
		}
		if err := r.restart(ctx, pod); err != nil {
			r.log.Warn("a pod tried to join too early and could not be restarted; it can take several minutes to retry", "pod", pod, "error", err.Error())
			continue
		}
		r.log.Info("restarted a pod that tried to join too early; it is empty and joins when it starts", "pod", pod)
	}
}
