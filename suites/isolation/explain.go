package isolation

import (
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/readiness"
)

// The findings that have another title than their check.
var (
	_ = conformance.Explain(iso02, unschedulable)
	_ = conformance.Explain(iso03, oneZone, unevenSpread, volumeOutsideZone)
	_ = conformance.Explain(iso04, podNotRestricted, forbiddenVolume, forbiddenSysctl, hostAccessed)
	_ = conformance.Explain(iso05, noPolicy)
	_ = conformance.Explain(iso06, noPolicy, blockedEgress, blockedClusterPort, blockedInjector)
	_ = conformance.Explain(iso07, cannotLabel, cannotListPods, noAccountToken)
	_ = conformance.Explain(iso08, mlockNotSet)
	_ = conformance.Explain(iso09, noBudget, severalBudgets, noEviction, unhealthyPodStays)
	_ = conformance.Explain(iso09, readiness.SealedIsReady, readiness.StandbysAreNotReady)
	_ = conformance.Explain(iso10, hostAccessed)
	_ = conformance.Explain(iso11, keysInLog, keysOnVolume)
	_ = conformance.Explain(iso13, nextstart.CredentialCauses...)
)
