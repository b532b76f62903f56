package nextstart

import (
	"regexp"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// This file has the rules for the time when no Vault pod runs, or several start with empty volumes.

var (
	severalClusters = conformance.Cause{
		ID: "parallel-self-initialization", Risk: conformance.RiskData,
		Fix: "Give the initialize stanza only to the first pod, or remove it once the cluster exists.",
	}
	raftOnlyLocks = conformance.Cause{
		ID: "raft-as-ha-storage", Risk: conformance.RiskOutage,
		Fix: "Use Raft as the storage, or a backend with its own lock. Until then, rehearse the recovery of Raft in recovery mode.",
	}
	waitsForItself = conformance.Cause{
		ID: "init-container-needs-this-vault", Risk: conformance.RiskOutage,
		Fix: "Let the init container succeed while Vault is down, or use a source that does not depend on this Vault.",
	}

	waitsForSuccess = regexp.MustCompile(`\b(until|while !)\s.*(\b(vault|bao) status|/v1/)`)
	conditionOnPod  = regexp.MustCompile(`(?i)` + podIdentity)
)

// CheckSelfInitialization warns about OpenBao's initialize stanza in pods that start at once. A pod runs it without
// waiting for retry_join.
func (s *Start) CheckSelfInitialization() (r Report) {
	next := s.stanzas()
	storage, _ := next.OnlyStorage()
	stanza, found := next.Stanzas.Named("initialize").Last()
	forSomePods := s.Config().Varies || s.scriptsMention("initialize") || len(s.Generators()) > 0
	if found && s.isOpenBao() && storage.Type == raft && s.workload.replicas > 1 && s.workload.parallel && !forSomePods {
		r.WarnOf(severalClusters, "%s: with the initialize stanza and podManagementPolicy Parallel, each of the %d pods with an empty "+
			"volume can initialize a separate cluster instead of joining",
			stanza.File.Name, s.workload.replicas)
	}
	return r
}

// warnAboutRaftLock reports Raft as ha_storage. The storage keeps Raft's TLS keyring, so Vault refuses to bootstrap
// Raft a second time (hashicorp/vault#14032).
func (s *Start) warnAboutRaftLock(r *Report, next stanzas) {
	lock, found := next.HAStorage.OfType(raft).Last()
	if !found {
		return
	}
	lost := "Raft's volumes are lost"
	if at := s.dataPath(lock); at != "" && volatilePlace(&s.Pod, s.Vault(), at) != "" {
		lost = "the pods restart, because " + at + " is not on a persistent volume"
	}
	r.WarnOf(raftOnlyLocks, "%s: Raft is only the ha_storage, so no pod becomes active after %s: the data remains, "+
		"but Vault has no Raft snapshot to restore and refuses to bootstrap Raft again", lock.File.Name, lost)
}

// CheckInitContainers warns about an init container of Vault's pods that succeeds only while this Vault responds.
func (s *Start) CheckInitContainers(c Cluster) (r Report) {
	for _, container := range s.Spec.InitContainers {
		script := inertText.ReplaceAllString(s.Script(container), " ")
		// Later pods may wait for the first.
		if container.RestartPolicy != nil || s.workload.replicas == 0 || conditionOnPod.MatchString(urlInText.ReplaceAllString(script, "")) {
			continue
		}
		needsResponse := waitsForSuccess.MatchString(script) || slices.ContainsFunc(s.CommandsOf(container, podspec.Main), isRequiredRequest)
		for _, client := range s.clientsOf(&s.Pod, container, podspec.Main, Client{}) {
			if to, err := s.resolve(c, &Running{}, client.Host, client.Port); needsResponse && err == nil && len(to.pods) > 0 {
				r.WarnOf(waitsForItself, "init container %s needs a response from %s, which is this Vault: in this cycle, no pod "+
					"can start once all have stopped", container.Name, client.Host)
			}
		}
	}
	return r
}
