package snapshotfile

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/onsi/gomega"
)

func TestSpool(t *testing.T) {
	g, text := gomega.NewWithT(t), strings.Repeat("0123456789", 10)
	s, err := NewSpool()
	g.Expect(err).NotTo(gomega.HaveOccurred())
	defer s.Close()
	g.Expect(io.WriteString(s, text)).To(gomega.Equal(len(text)))
	ctx, cancel := context.WithCancel(t.Context())
	part := make([]byte, 30)
	for offset := range len(text) - len(part) {
		g.Expect(s.Reader(ctx).ReadAt(part, int64(offset))).To(gomega.Equal(len(part)))
		g.Expect(string(part)).To(gomega.Equal(text[offset:][:len(part)]))
	}
	g.Expect(s.file.ReadAt(part, 0)).To(gomega.Equal(len(part)))
	g.Expect(string(part)).NotTo(gomega.ContainSubstring("0123456789"), "the file is not encrypted")
	cancel()
	_, err = io.ReadAll(s.Reader(ctx))
	g.Expect(err).To(gomega.MatchError(context.Canceled))
}
