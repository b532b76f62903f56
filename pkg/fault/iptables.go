package fault

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
)

// saveScript prints the packet filter counters in the network namespace of container $1, which it enters through the
// container's main process. It reads both iptables backends, because the default differs between images.
const saveScript = mainProcessOf + `
for save in iptables-save iptables-legacy-save iptables-nft-save; do
  command -v "$save" >/dev/null && nsenter -t "$main" -n "$save" -c -t filter 2>/dev/null
done
exit 0`

// drops reads the counters of the rules that partition a pod. It reads the pod again, because its container may have
// restarted.
func (e *Env) drops(ctx context.Context, victim *corev1.Pod) (map[string]uint64, error) {
	where, err := e.findContainer(ctx, victim.Name)
	if err != nil {
		return nil, err
	}
	saved, err := where.run(ctx, saveScript)
	if err != nil {
		return nil, fmt.Errorf("reading packet counters on node %s: %w", where.node, err)
	}
	return hookedDrops(saved), nil
}

// hookedDrops parses the output of iptables-save -c and returns how many
// packets each DROP rule has dropped, for the rules in chains that CHAOS-INPUT
// or CHAOS-OUTPUT jump to while the built-in chains jump to those.
func hookedDrops(saved string) map[string]uint64 {
	type rule struct {
		chain, text string
		packets     uint64
	}
	type jump struct{ from, to string }
	var dropping []rule
	jumps := sets.New[jump]()
	for line := range strings.Lines(saved) {
		packets, rest, ok := counters(line)
		if !ok {
			continue
		}
		words := strings.Fields(rest)
		if len(words) < 2 || words[0] != "-A" {
			continue
		}
		chain, to := words[1], ""
		if i := slices.Index(words, "-j"); i >= 0 && i+1 < len(words) {
			to = words[i+1]
		}
		jumps.Insert(jump{chain, to})
		if to == "DROP" || to == "REJECT" { // the latter for partitionBehavior: reject
			dropping = append(dropping, rule{chain: chain, text: strings.Join(words[1:], " "), packets: packets})
		}
	}
	hooked := func(builtIn, chain string) bool {
		return jumps.HasAll(jump{builtIn, "CHAOS-" + builtIn}, jump{"CHAOS-" + builtIn, chain})
	}
	drops := map[string]uint64{}
	for _, r := range dropping {
		if hooked("INPUT", r.chain) || hooked("OUTPUT", r.chain) {
			drops[r.text] += r.packets
		}
	}
	return drops
}

// counters splits "[packets:bytes] rule".
func counters(line string) (packets uint64, rule string, ok bool) {
	inside, rule, ok := strings.Cut(strings.TrimPrefix(line, "["), "] ")
	if !ok || !strings.HasPrefix(line, "[") {
		return 0, "", false
	}
	number, _, _ := strings.Cut(inside, ":")
	packets, err := strconv.ParseUint(number, 10, 64)
	return packets, rule, err == nil
}

// risingDrops names the rules that dropped more packets than at the first
// reading. A rule that was not there at first counts from zero.
func risingDrops(first, now map[string]uint64) (evidence string, rising bool) {
	var words []string
	for text, packets := range now {
		if packets > first[text] {
			words = append(words, fmt.Sprintf("rule %q went from %d to %d dropped packets", text, first[text], packets))
		}
	}
	slices.Sort(words)
	return strings.Join(words, "; "), len(words) > 0
}

// directed keeps only the rules for the given direction. Outbound rules match with -o, and inbound rules with -i.
func directed(drops map[string]uint64, direction v1alpha1.Direction) map[string]uint64 {
	other := map[v1alpha1.Direction]string{v1alpha1.To: "-i", v1alpha1.From: "-o"}[direction]
	maps.DeleteFunc(drops, func(rule string, _ uint64) bool {
		return other != "" && slices.Contains(strings.Fields(rule), other)
	})
	return drops
}
