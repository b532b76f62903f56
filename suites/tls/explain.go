package tls

import (
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// The findings that have another title than their check.
var (
	_ = conformance.Explain(tls05, plainExposed, nextstart.DevServer)
	_ = conformance.Explain(tls07, plainJoin)
)
