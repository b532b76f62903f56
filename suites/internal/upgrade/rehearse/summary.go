package rehearse

import "strings"

// Limits lists what was not checked, in addition to the checks without a result.
func (r *Result) Limits() (limits []string) {
	for _, u := range r.Unread {
		if !u.Blocks {
			limits = append(limits, u.Part+": "+u.Why)
		}
	}
	return append(append(limits, notRehearsed...), "a cluster with mixed versions")
}

// Notes states how much the rehearsal compared.
func (r *Result) Notes() (notes []string) {
	if counts := r.counts(); len(counts) > 0 {
		notes = append(notes, "compared in the copies: "+strings.Join(counts, ", "))
	}
	if requests := r.requestCounts(); len(requests) > 0 {
		notes = append(notes, "probes sent to both versions: "+strings.Join(requests, ", "))
	}
	if r.Compared[userTest] > 0 {
		notes = append(notes, "your test ran against the new version")
	}
	if r.Backup != nil {
		notes = append(notes, "the copies restored "+r.Backup.describe())
	}
	return notes
}
