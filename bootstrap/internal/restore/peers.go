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
		r.unidentified = err
		return
	}
	r.restart = client.Restart
}

// joinedEarly returns the pods that joined the temporary Vault, whose Raft certificate they keep until they restart.
// That requires auto-unseal. With a Shamir seal, their sidecars submit no keys until those match the active pod.
func (r *restore) joinedEarly(ctx context.Context) (pods []string) {
	if r.key == nil {
		return nil
	}
	for _, pod := range r.answered {
		if st, err := r.peers[pod].SealStatus(ctx); err != nil || st.Initialised {
			pods = append(pods, pod)
		}
	}
	return pods
}

// rejoin restarts the pods that joinedEarly returned. The supervisor clears one that has not received any data.
func (r *restore) rejoin(ctx context.Context, pods []string) {
	for _, pod := range pods {
		err := kube.ErrAbsent
		if r.restart != nil {
			err = r.restart(ctx, pod)
		}
		if err != nil {
			r.log.Warn("a pod joined too early and could not be restarted; delete that pod", "pod", pod, "error", err.Error())
			continue
		}
		r.log.Info("restarted a pod that joined too early; it joins again when it starts", "pod", pod)
	}
}
