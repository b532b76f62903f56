package history

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"unique"

	"github.com/vaultproof/vaultproof/pkg/base/atomicfile"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// Save atomically writes operations to path as newline-delimited JSON.
func Save(path string, ops []Op) error {
	err := atomicfile.Write(path, func(w io.Writer) error {
		enc := json.NewEncoder(w)
		for i := range ops {
			if err := enc.Encode(&ops[i]); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("saving the history to %s: %w", path, err)
	}
	return nil
}

// SaveFinal atomically writes the load's final state to path.
func SaveFinal(path string, final Final) error {
	err := atomicfile.Write(path, func(w io.Writer) error { return json.NewEncoder(w).Encode(final) })
	if err != nil {
		return fmt.Errorf("saving the final state to %s: %w", path, err)
	}
	return nil
}

const (
	// maxOps limits the size of a history: a thousand operations per second for half a day. Evaluating that many takes
	// about 10 GB of memory.
	maxOps = 50_000_000
	// shortestOp is a lower bound on the length of a line with an operation, in bytes.
	shortestOp = 40
	// largestFinal limits the size of the final state, which includes the entries of all journals.
	largestFinal = 2 << 30
)

// Load reads what Save wrote. An invalid line is an error that names the line, because evaluating a partial history would
// prove nothing. A history of more than 50 million operations is rejected before any of them is parsed.
func Load(path string) ([]Op, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("loading the history: %w", err)
	}
	defer f.Close()
	// Count the lines first: growing a slice of a million operations while reading more than doubles the memory use.
	count, err := countOps(f)
	if err == nil {
		err = checkCount(count)
	}
	if err != nil {
		return nil, fmt.Errorf("loading the history from %s: %w", path, err)
	}
	ops := make([]Op, 0, count)
	for line, err := range bounded.Lines(f, bounded.LongestLine) {
		if err != nil {
			return nil, fmt.Errorf("loading the history from %s: %w", path, err)
		}
		if len(bytes.TrimSpace(line.Text)) == 0 && !line.Cut {
			continue
		}
		op, err := parse(line)
		if err != nil {
			return nil, fmt.Errorf("loading the history from %s: line %d %w", path, line.Number, err)
		}
		ops = append(ops, op)
	}
	return ops, nil
}

// checkCount rejects a history that is too large to evaluate.
func checkCount(ops int) error {
	if ops > maxOps {
		return fmt.Errorf("the history exceeds the limit of %d million operations: use a shorter run or less load", maxOps/1_000_000)
	}
	return nil
}

// parse parses one line. Its error is worded to follow a prefix such as "line 3".
func parse(line bounded.Line) (Op, error) {
	var op Op
	if err := line.Err(); err != nil {
		return op, err
	}
	if err := json.Unmarshal(line.Text, &op); err != nil {
		return op, fmt.Errorf("is not an operation: %w", err)
	}
	if err := op.Validate(); err != nil {
		return op, fmt.Errorf("is invalid: %w", err)
	}
	// Intern the strings that repeat.
	op.Kind, op.Outcome = unique.Make(op.Kind).Value(), unique.Make(op.Outcome).Value()
	op.Key, op.Pod, op.Error = unique.Make(op.Key).Value(), unique.Make(op.Pod).Value(), unique.Make(op.Error).Value()
	return op, nil
}

// LoadFinal reads what SaveFinal wrote.
func LoadFinal(path string) (Final, error) {
	var final Final
	text, err := bounded.ReadFile(path, largestFinal)
	if err != nil {
		return final, fmt.Errorf("loading the final state: %w", err)
	}
	if err := json.Unmarshal(text, &final); err != nil {
		return final, fmt.Errorf("loading the final state from %s: %w", path, err)
	}
	return final, nil
}

// countOps returns an upper bound on the operations in f, from its line count and size, and rewinds f.
func countOps(f *os.File) (int, error) {
	lines, size := 1, 0
	buf := make([]byte, 1<<16)
	for {
		n, err := f.Read(buf)
		lines, size = lines+bytes.Count(buf[:n], []byte{'\n'}), size+n
		if errors.Is(err, io.EOF) {
			_, err = f.Seek(0, io.SeekStart)
			return min(lines, size/shortestOp+1), err
		}
		if err != nil {
			return 0, err
		}
	}
}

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
