package measure

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
)

// Overlap injects each fault while the earlier ones are in effect, and undoes them together. It chooses the next fault
// once the previous one has its witness and Vault serves despite it. If Vault does not within 20 s, State.Active remains
// the pod that was last active. A fault.CustodyOutage gets its witness last, because only another part causes one.
func Overlap(faults ...faulttest.Choose) faulttest.Choose { return combine(overlap, faults) }

// Sequence injects the faults one after another. Each but the last is undone once Vault serves despite it. The next is
// chosen when Vault is healthy again and has passed the restart preconditions.
func Sequence(faults ...faulttest.Choose) faulttest.Choose { return combine(sequence, faults) }

// Repeat chooses a fault once, and injects it at a fixed interval, whether or not Vault has recovered. Each injection
// but the last is undone after half of the interval. The witness and the restart preconditions of each can delay the next.
func Repeat(f faulttest.Choose, times int, interval time.Duration) faulttest.Choose {
	return func(now faulttest.State) (fault.Fault, error) {
		if err := CheckRepeat(times, interval); err != nil {
			return nil, err
		}
		part, err := chooseFault(now, f)
		if err != nil {
			return nil, err
		}
		parts := slices.Repeat([]fault.Fault{part}, times)
		return &combination{Duration: fault.DurationOf(part), kind: repetition, state: now, parts: parts, interval: interval}, nil
	}
}

// CheckRepeat returns an error if [Repeat] does not accept these values.
func CheckRepeat(times int, interval time.Duration) error {
	if times < 1 || times > 1000 || interval <= 0 {
		return fmt.Errorf("cannot repeat a fault %d times every %s: use 1 to 1000 repetitions and a positive interval",
			times, interval)
	}
	return nil
}

// Pacing lets a caller with clients of its own follow the parts of an [Overlap] or a [Sequence].
type Pacing struct {
	// Timeout limits how long a part of a sequence lasts while clients are not served. The default is one minute.
	Timeout time.Duration
	// Served, if set, must also be true before a part of a sequence is undone.
	Served func(since time.Time) bool
	// Prepare, if set, is called before a part is injected.
	Prepare func(fault.Fault)
	// OnChange, if set, is called whenever a part has its witness, or was undone.
	OnChange func(InEffect)
}

// pacedLoad is the Load of a state with a [Pacing].
type pacedLoad struct {
	*Load
	pacing Pacing
}

// pacedOf returns the zero value for a state that [Load.Inject] did not pass.
func pacedOf(now faulttest.State) pacedLoad {
	paced, _ := now.Load.(pacedLoad)
	return paced
}

// WithPacing returns the state with which a combination follows a pacing.
func WithPacing(now faulttest.State, pacing Pacing) faulttest.State {
	now.Load = pacedLoad{pacedOf(now).Load, pacing}
	return now
}

// PacingOf returns what [WithPacing] set.
func PacingOf(now faulttest.State) Pacing { return pacedOf(now).pacing }

// InEffect describes the parts of a combination that have not been undone.
type InEffect struct {
	Faults []fault.Fault
	// Expires is when the first of them ends by itself, or zero.
	Expires time.Time
	// Timed means that they last until then, because one is a fault.Chaos with a duration.
	Timed bool
}

// combinationKind is the Kind of a combination with several parts.
type combinationKind string

const overlap, sequence, repetition combinationKind = "overlap", "sequence", "repetition"

// combination is the fault of Overlap, Sequence and Repeat. Each part suspends promises and excuses pods on its own, so
// the combination declares no obstacle.
type combination struct {
	// Duration is the time after which a part ends by itself at the end of the combination. See fault.DurationOf.
	Duration time.Duration

	kind     combinationKind
	state    faulttest.State
	choices  []faulttest.Choose
	interval time.Duration // of a repetition
	// parts are first chosen together, so that a mistake or a risk to the data is found before any change. Each is chosen
	// again when it is due.
	parts []fault.Fault
	// witness has the evidence of the parts so far.
	witness fault.Witness
}

func combine(kind combinationKind, choices []faulttest.Choose) faulttest.Choose {
	return func(now faulttest.State) (fault.Fault, error) {
		if len(choices) == 0 {
			return nil, errors.New("Overlap and Sequence require at least one fault")
		}
		c := &combination{kind: kind, state: now, choices: choices}
		for i, choose := range choices {
			part, err := chooseFault(now, choose)
			if err != nil && len(choices) > 1 {
				err = fmt.Errorf("fault %d of the %s: %w", i+1, kind, err)
			}
			if err != nil {
				return nil, err
			}
			c.parts = append(c.parts, part)
			duration := fault.DurationOf(part)
			if kind == sequence || c.Duration == 0 || duration > 0 && duration < c.Duration {
				c.Duration = duration
			}
		}
		return c, nil
	}
}

func (c *combination) Kind() string {
	if len(c.parts) == 1 {
		return c.parts[0].Kind()
	}
	return string(c.kind)
}

func (c *combination) Target() string {
	if len(c.parts) == 1 {
		return c.parts[0].Target()
	}
	if c.kind == repetition {
		return fmt.Sprintf("%s, %d times every %s", describe(c.parts[0]), len(c.parts), c.interval)
	}
	var names []string
	for _, part := range c.parts {
		names = append(names, describe(part))
	}
	if c.kind == sequence {
		return strings.Join(names, ", then ")
	}
	return strings.Join(names, " and ")
}

// Unwrap returns the parts, whose declarations determine what the combination terminates.
func (c *combination) Unwrap() []fault.Fault { return c.parts }

// Stepwise makes the stop conditions apply to each pod until a part affects it.
func (*combination) Stepwise() {}

func describe(f fault.Fault) string { return f.Kind() + " of " + f.Target() }
