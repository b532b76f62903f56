package routing

import (
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/readiness"
)

// The findings that have another title than their check.
var (
	_ = conformance.Explain(act01, labelNeverSet, podWithoutLabel)
	_ = conformance.Explain(act02, serviceMissing, selectsNoPod, selectsOtherPods)
	_ = conformance.Explain(act03, readiness.SealedIsReady, serviceMissing, peersNotPublished,
		wrongTargetPort, selectsNoPod, selectsOtherPods, wrongBackendPort)
	_ = conformance.Explain(act03, nextstart.ClientCauses...)
	_ = conformance.Explain(act04, trial.RoutingLost)
)
