package owned

import (
	"errors"
	"fmt"
	"io"
	"testing"

	. "github.com/onsi/gomega"
)

func TestSplitKeepsEveryOtherError(t *testing.T) {
	g := NewWithT(t)
	role, policy := &Kept{Object: "Role vault/a"}, &Kept{Object: "policy b"}
	kept, failed := Split(fmt.Errorf("cleaning up: %w", errors.Join(role, io.EOF, fmt.Errorf("removing: %w", policy))))
	g.Expect(kept).To(Equal([]*Kept{role, policy}))
	g.Expect(failed).To(MatchError(io.EOF))
	g.Expect(IsKept(failed)).To(BeFalse())
}

func TestWarnDoesNotFailForAKeptObject(t *testing.T) {
	g := NewWithT(t)
	g.Expect(Warn(fmt.Errorf("cleaning up: %w", &Kept{}))).To(Succeed())
	g.Expect(Warn(nil)).To(Succeed())
	g.Expect(Warn(io.EOF)).To(BeIdenticalTo(io.EOF))
}
