package machine

import "time"

// Pace determines the delay before the next turn.
type Pace int

// The paces.
const (
	// Now continues immediately after a successful step, and backs off from 100 ms to 5 s after a failure.
	Now Pace = iota
	// Fast is for an imminent change, and never polls a healthy Vault. It backs off from 25 ms to 200 ms over 18 s.
	Fast
	// Watch polls a healthy Vault three times a second, which detects a seal quickly at about 0.1% of a core.
	Watch
	// Slow is for states that need an administrator. It backs off from 250 ms to 2 s.
	Slow
)

// wait returns the delay before the next turn. turns counts the preceding turns on the same row, and failed reports
// whether this one failed.
func (p Pace) wait(turns int, failed bool) time.Duration {
	switch p {
	case Fast:
		return grow(25*time.Millisecond, 200*time.Millisecond, turns/100)
	case Watch:
		return 300 * time.Millisecond
	case Slow:
		return grow(250*time.Millisecond, 2*time.Second, turns)
	}
	switch {
	case !failed && turns == 0:
		return 0
	case !failed: // the step changed nothing: never spin
		return 50 * time.Millisecond
	}
	return grow(100*time.Millisecond, 5*time.Second, turns)
}

// grow doubles from base, times times, up to limit.
func grow(base, limit time.Duration, times int) time.Duration {
	const enough = 10 // reaches every limit, without an overflow
	return min(base<<min(times, enough), limit)
}
