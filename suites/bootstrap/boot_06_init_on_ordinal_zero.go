package bootstrap

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

// claimSecret is the name suffix of the secret whose holder may initialize Vault.
const claimSecret = "init-claim"

var boot06 = conformance.Check{
	ID: "BOOT-06", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedBootstrap,
	Title:     "only the first pod initializes Vault",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	NotIn:     conformance.ProfileAny,
	Assertion: "only the pod with ordinal 0 calls sys/init, even when no unseal keys are stored",
	Source:    "bank-vaults#3309, PR#3310",
	Observe: "reads the state transitions in every sidecar log and the initializations in every Vault log, current and previous, and the holder of the init claim in the key store. " +
		"Empty storage with no stored keys cannot be reproduced on a running stack; the sidecar's own tests cover that case",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "More than one pod can initialize Vault",
		Impact:  "Two separate clusters start, and only one of them has the data.",
		Fix:     "Allow only the first pod of the StatefulSet to initialize Vault.",
	},
}

var _ = conformance.Assert(boot06, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	requireSidecar(g, r)
	r.By("reading the Vault and sidecar logs of every pod")
	pods, err := r.Pods(ctx)
	if err != nil {
		return err // a Vault without pods fails the check
	}
	var traces []initTraces
	transitions := 0
	for _, pod := range pods {
		seen := conformance.Observe(initTracesOf(ctx, r.Target, &pod))
		traces = append(traces, seen)
		transitions += seen.transitions
	}
	r.Measure("transitions_total", float64(transitions))
	g.Expect(traces).To(initializeOnlyOrdinalZero())

	r.By("reading the init claim in the key store")
	name, first := r.Target.CustodyPrefix+"-"+claimSecret, r.Target.StatefulSet+"-0"
	claim, err := r.Target.Secret(ctx, claimSecret)
	g.Expect(errors.Is(err, custody.ErrNotFound)).To(BeFalse(),
		conformance.Because("the key store has no secret %s, want an init claim held by %s: nothing prevented two pods from initializing Vault", name, first))
	g.Expect(claim, err).To(beCompletedClaim(name, first))
	return nil
})

// errNoEvidence means that an observation is too incomplete to support a pass. It makes a check inconclusive.
var errNoEvidence = new(conformance.Case).Inconclusive("insufficient evidence")

// initTraces is the evidence of initialization in the logs of one pod.
type initTraces struct {
	pod         string
	transitions int      // number of state transitions that the sidecar logged
	towards     []string // the initStates that the sidecar entered
	inits       int      // number of times that Vault was initialized through sys/init
}

// initStates are the sidecar states that lead to sys/init, and the state after it. Only ordinal 0 may enter them.
var initStates = []string{"custody-proven", "init-claimed", "initialised"}

// initLine appears in Vault's log, in any format, after sys/init. A Vault that joins a Raft cluster does not log it.
const initLine = "security barrier initialized"

// initTracesOf reads the logs of a pod's Vault and sidecar containers, including the previous logs after a restart.
func initTracesOf(ctx context.Context, t *target.Target, pod *corev1.Pod) (initTraces, error) {
	seen := initTraces{pod: pod.Name}
	for container, take := range map[string]func(string){t.SidecarContainer: seen.sidecarLine, t.Container: seen.vaultLine} {
		err := sidecar.ReadLogs(ctx, t, pod, container, func(log io.Reader) error { return eachLine(log, take) })
		if err != nil {
			return seen, err
		}
	}
	return seen, nil
}

// eachLine calls take with every line of r, with no limit on line length.
func eachLine(r io.Reader, take func(string)) error {
	buffered := bufio.NewReader(r)
	for {
		line, err := buffered.ReadString('\n')
		if line != "" {
			take(strings.TrimRight(line, "\r\n"))
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (s *initTraces) sidecarLine(line string) {
	state := stateIn(line)
	if state == "" {
		return
	}
	s.transitions++
	if slices.Contains(initStates, state) && !slices.Contains(s.towards, state) {
		s.towards = append(s.towards, state)
	}
}

func (s *initTraces) vaultLine(line string) {
	if strings.Contains(line, initLine) {
		s.inits++
	}
}

// stateIn returns the state named in a sidecar log line, or "" if the line is not a state transition. It skips the
// kubelet's timestamp.
func stateIn(line string) string {
	start := strings.IndexByte(line, '{')
	if start < 0 {
		return ""
	}
	var entry struct{ Msg string }
	if json.Unmarshal([]byte(line[start:]), &entry) != nil || !strings.HasPrefix(entry.Msg, "state ") {
		return ""
	}
	return strings.TrimPrefix(entry.Msg, "state ")
}

// initializeOnlyOrdinalZero verifies that only ordinal 0 attempted initialization. It reports errNoEvidence if a sidecar
// log has no state transition, because the log format was then not recognized.
func initializeOnlyOrdinalZero() OmegaMatcher {
	return conformance.Matcher(func(traces []initTraces) error {
		for _, s := range traces {
			ordinal, err := strconv.Atoi(s.pod[strings.LastIndexByte(s.pod, '-')+1:])
			switch {
			case err != nil:
				return fmt.Errorf("pod %s has no ordinal in its name, so no pod is designated to initialize Vault; want pods of a StatefulSet (bank-vaults#3309)", s.pod)
			case ordinal > 0 && s.inits > 0:
				return fmt.Errorf("the Vault log of pod %s contains %q %d times, want it only on ordinal 0: this pod was initialized through sys/init (bank-vaults#3309)", s.pod, initLine, s.inits)
			case ordinal > 0 && len(s.towards) > 0:
				return fmt.Errorf("the sidecar of pod %s logged the states %s, want them only on ordinal 0 (bank-vaults#3309)", s.pod, strings.Join(s.towards, ", "))
			}
		}
		for _, s := range traces {
			if s.transitions == 0 {
				return fmt.Errorf("%w: the sidecar log of pod %s contains no state transition", errNoEvidence, s.pod)
			}
		}
		return nil
	})
}

// beCompletedClaim verifies that the first pod holds the init claim and completed it. The claim is not sensitive.
func beCompletedClaim(secret, first string) OmegaMatcher {
	return conformance.Matcher(func(raw []byte) error {
		var claim struct {
			Holder string `json:"holder"`
			Phase  string `json:"phase"`
		}
		if err := json.Unmarshal(raw, &claim); err != nil || claim.Holder == "" {
			return fmt.Errorf("secret %s is not an init claim with a holder, want a claim held by %s (bank-vaults#3309)", secret, first)
		}
		// POD, or POD.NAMESPACE@CLUSTER.
		if claim.Holder != first && !strings.HasPrefix(claim.Holder, first+".") {
			return fmt.Errorf("secret %s shows that %s initialized this Vault, but only %s is allowed to (bank-vaults#3309)", secret, claim.Holder, first)
		}
		if claim.Phase != "stored" {
			return fmt.Errorf("secret %s of %s is in phase %q, want \"stored\": its holder never finished", secret, claim.Holder, claim.Phase)
		}
		return nil
	})
}
