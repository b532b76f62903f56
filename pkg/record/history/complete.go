package history

import "fmt"

// CheckComplete returns an error if ops lacks operations of the load that ended in this state. Evaluating such a
// history would blame Vault for the missing writes.
func (f Final) CheckComplete(ops []Op) error {
	switch {
	case len(ops) < f.Operations:
		return fmt.Errorf("the history is truncated: %s contains %d of %d operations", File, len(ops), f.Operations)
	case len(ops) == 0 && len(f.Registers)+len(f.Journals) > 0:
		return fmt.Errorf("the history is truncated: %s is empty", File)
	}
	return nil
}
