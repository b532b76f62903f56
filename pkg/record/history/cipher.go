package history

import "fmt"

// Undecryptable finds decryptions that returned the wrong plaintext, or that Vault definitively rejected.
func Undecryptable(ops []Op) []Anomaly {
	var found []Anomaly
	for i := range ops {
		op := &ops[i]
		if op.Kind != Decrypt {
			continue
		}
		f := Anomaly{Key: op.Key, At: instant(op.Return)}
		switch {
		case op.Outcome == OK && op.Value != op.Want:
			f.Text = fmt.Sprintf("data encrypted with key %s was decrypted by %s at %s to digest %s, want %s",
				op.Key, podName(op.Pod), clock(op.Return), op.Value, op.Want)
		case op.Denied:
			f.Text = fmt.Sprintf("data encrypted with key %s (digest %s) could not be decrypted by %s at %s: %s",
				op.Key, op.Want, podName(op.Pod), clock(op.Return), op.Error)
		default:
			continue
		}
		found = append(found, f)
	}
	return sortAnomalies(found)
}
