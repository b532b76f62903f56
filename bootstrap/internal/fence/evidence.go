package fence

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"time"

	vaultapi "github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/registrar"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
)

// Failure kinds unrelated to the API server.
const (
	noMajority = "no-majority"
	disputed   = "disputed"
)

// evidence describes the local Vault's role. At most one of active and notActive is set; with neither, the role is
// unknown and nothing is written.
type evidence struct {
	active    bool // the local Vault reports active; a majority agrees unless problem is set
	notActive bool // the local Vault is certainly not active
	solo      bool // active without a majority for long enough; see doc.go
	silent    bool // the local Vault gave no usable response yet
	text      string
	problem   problem
	voters    []string // the pods that confirm that the local Vault is active
}

// evidence queries the local Vault and, if it is active, its peers. A failed query is investigated only if the pod
// is labeled active.
func (f *Fence) evidence(ctx context.Context, announced registrar.Said, labelled bool) evidence {
	if f.o.Registration != nil {
		return f.registered(ctx, announced, labelled)
	}
	l, err := delay.Within(ctx, requestTimeout, f.o.Self.Leader)
	switch {
	case err == nil && l.Self:
		return f.tally(ctx, l.Address)
	case err == nil:
		return evidence{notActive: true, text: "the pod's sys/leader reports that it is a standby"}
	case !labelled:
		return evidence{}
	case errors.Is(err, syscall.ECONNREFUSED):
		return evidence{notActive: true, text: "Vault is not listening in the pod"}
	}
	if s, err := delay.Within(ctx, requestTimeout, f.o.Self.SealStatus); err == nil && s.Sealed {
		return evidence{notActive: true, text: "the pod's sys/seal-status reports that it is sealed"}
	}
	return evidence{}
}

// registered gathers evidence for a Vault that uses the registrar. "Not active" is trusted immediately. "Active" is
// trusted only once Vault serves requests, because the announcement comes earlier.
func (f *Fence) registered(ctx context.Context, announced registrar.Said, labelled bool) evidence {
	off := evidence{notActive: true, text: "the pod's service registration reported that it is not active"}
	if announced.Off() && announced.Seq != f.lastAnnouncement {
		return off
	}
	h, err := delay.Within(ctx, requestTimeout, f.o.Self.Health)
	if err == nil {
		f.o.Registration.Learn(announced.Seq, h)
		if h.Sealed || !h.Initialised {
			return evidence{notActive: true, text: "the pod's sys/health reports that it is sealed"}
		}
		var l vault.Leader
		if l, err = delay.Within(ctx, requestTimeout, f.o.Self.Leader); err == nil {
			return f.role(ctx, h, l)
		}
	}
	switch {
	case announced.Off():
		return off
	case labelled && errors.Is(err, syscall.ECONNREFUSED):
		return evidence{notActive: true, text: "Vault is not listening in the pod"}
	}
	return evidence{silent: errors.Is(err, context.DeadlineExceeded)}
}

// role derives evidence from the local Vault's sys/health and sys/leader responses.
func (f *Fence) role(ctx context.Context, h vault.Health, l vault.Leader) evidence {
	switch {
	case h.Active && l.Self:
		return f.tally(ctx, l.Address)
	case !h.Active && !l.Self:
		return evidence{notActive: true, text: "the pod's sys/leader reports that it is a standby"}
	}
	return evidence{silent: true} // it changed its role in between
}

// answer is one peer's response.
type answer struct {
	pod    string
	leader vault.Leader
	err    error
}

// tally queries all peers concurrently to confirm that own is the active Vault's address.
func (f *Fence) tally(ctx context.Context, own string) evidence {
	solo := f.solo.extended(time.Now())
	f.solo = soloStreak{} // restored below if this round extends the streak
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, len(f.o.Peers)) // never blocks a peer that is late
	for pod, peer := range f.o.Peers {
		go func() {
			l, err := delay.Within(ctx, requestTimeout, peer.Leader)
			answers <- answer{pod, l, err}
		}()
	}
	voters := []string{f.o.Pod}
	other := ""         // a different leader reported by a peer
	var sealed []string // the peers that refused the request, as a sealed Vault does
	var late <-chan time.Time
	for responses := 0; responses < len(f.o.Peers); {
		if late == nil && len(voters) >= f.majority {
			late = time.After(settle)
		}
		select {
		case a := <-answers:
			responses++
			switch {
			case errors.As(a.err, new(*vaultapi.ResponseError)):
				sealed = append(sealed, a.pod)
			case a.err != nil:
			case a.leader.Self:
				return evidence{active: true, problem: problem{kind: disputed,
					text: fmt.Sprintf("both %s and %s report that they are active: labels are left unchanged until one of them steps down", f.o.Pod, a.pod)}}
			case own != "" && a.leader.Address == own:
				voters = append(voters, a.pod)
			case a.leader.Address != "":
				other = a.leader.Address
			}
			continue
		case <-late:
		}
		break
	}
	if len(voters) < f.majority {
		if other == "" {
			f.solo = solo
		}
		text := fmt.Sprintf("the pod's sys/leader has reported it as active for %s, and no pod reports a different leader", soloPeriod)
		first := len(sealed) == len(f.o.Peers) && f.peersEmpty(ctx)
		if first {
			text = "the pod's sys/leader reports that it is active, and no other pod is initialized"
		}
		return evidence{active: true, solo: first || f.solo.believed(), text: text, problem: problem{kind: noMajority,
			text: fmt.Sprintf("%s reports that it is active, but only %d of %d pods confirm it: labels are left unchanged", f.o.Pod, len(voters), len(f.o.Pods))}}
	}
	slices.Sort(voters)
	return evidence{active: true, voters: voters, text: fmt.Sprintf("sys/leader of %s reports %s as the leader", strings.Join(voters, " and "), own)}
}

// repaired counts and logs a label repair.
func (f *Fence) repaired(ctx context.Context, p kube.Pod, to string, e evidence) {
	f.o.Board.LabelRepaired(p.Name)
	why := "the pod's service registration did not set the label; if this recurs, search Vault's log for service_registration"
	switch {
	case p.Name != f.o.Pod:
		why = "Services were still routing to the pod although it is not active; if it does not recover, check the pod and its node"
	case to == "false":
		why = "the pod's service registration did not clear the label"
	}
	f.o.Log.Log(ctx, slog.LevelWarn, "label repaired", "pod", p.Name, "label", Label, "from", p.Labels[Label], "to", to,
		"by", f.o.Pod, "evidence", e.text, "wrongForMs", time.Since(f.wrongSince[p.Name]).Milliseconds(), "why", why)
	delete(f.wrongSince, p.Name)
}
