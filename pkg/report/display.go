package report

import (
	"fmt"
	"strings"
)

func textsOf[T any](all []T, text func(T) string) (texts []string) {
	for _, one := range all {
		texts = append(texts, text(one))
	}
	return texts
}

func nonEmpty(texts ...string) []string {
	return without(texts, func(text string) bool { return text == "" })
}

// vault names the version and the build that were tested, as far as they are known.
func (t Target) vault() string { return strings.Join(nonEmpty(t.VaultVersion, t.VaultBuild), ", ") }

// where names the cluster, the context and the namespace, as far as they are known.
func (t Target) where() string {
	parts := withValues([]fact{{"cluster", t.Cluster}, {"context", t.Context}, {"namespace", t.Namespace}})
	return Capitalized(strings.Join(textsOf(parts, func(part fact) string { return part.Name + " " + part.Value }), ", "))
}

// span formats a duration in milliseconds for display: 340 ms, 2.31 s, 1 min 12 s.
func span(ms float64) string {
	switch {
	case ms < 0:
		return "−" + span(-ms)
	case ms < 9.95:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", ms), ".0") + " ms"
	case ms < 999.5:
		return fmt.Sprintf("%.0f ms", ms)
	case ms < 59_950:
		return strings.TrimSuffix(fmt.Sprintf("%.2f", ms/1000), ".00") + " s"
	default:
		s := int(ms/1000 + 0.5)
		if s >= 3600 {
			return fmt.Sprintf("%d h %d min", s/3600, s%3600/60)
		}
		return fmt.Sprintf("%d min %d s", s/60, s%60)
	}
}
