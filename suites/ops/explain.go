package ops

import (
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/backup"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

// The findings that have another title than their check.
var (
	_ = conformance.Explain(ops02, noAuditDevice)
	_ = conformance.Explain(ops08, verboseLog)
	_ = conformance.Explain(ops10, evenVoters, tooManyVoters, twoVoters, standby.RemovedFromRaft)
	_ = conformance.Explain(ops11, nextstart.PeerCauses...)
	_ = conformance.Explain(ops12, probeKillsVault, probeMissesVault, standbysNeverReady, podsNeverCreated, rolloutWaitsForStandby)
	_ = conformance.Explain(ops12, nextstart.ClientCauses...)
	_ = conformance.Explain(ops16, cannotReadNamespaces)
	_ = conformance.Explain(ops17, invalidAddress)
	_ = conformance.Explain(ops18, nextstart.ConfigCauses...)
	_ = conformance.Explain(ops19, nextstart.UnsealerCauses...)
	_ = conformance.Explain(ops19, outdatedKeys)
	_ = conformance.Explain(ops20, standby.RemovedFromRaft)
	_ = conformance.Explain(ops21, append(nextstart.DataCauses, nextstart.SlowElection)...)
	_ = conformance.Explain(ops23, nextstart.FileCauses...)
	_ = conformance.Explain(ops26, nextstart.JoinCauses...)
	_ = conformance.Explain(ops28, cannotReadNamespaces, clientCannotReview, foreignReviewer)
	_ = conformance.Explain(ops29, webhookDeadlock)
	_ = conformance.Explain(ops34, tinyMemoryLimit)
	_ = conformance.Explain(ops36, backup.NoBackup, backup.StaysLocal)
	_ = conformance.Explain(ops38, sealedByItself, noAuditDevice, webhookDeadlock)
)
