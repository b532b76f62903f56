package fault

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"
)

// Several iptables-save programs may print the same rule, and its counters are added. Repeating the input must
// therefore double them.
func FuzzHookedDrops(f *testing.F) {
	f.Add(saved)
	f.Add(strings.ReplaceAll(saved, "INPUT", "OUTPUT"))
	f.Add(strings.Replace(saved, "[7:420]", "[18446744073709551615:1]", 1))
	f.Add("[1:2] -A INPUT -j\n[1:2] -A\n[1:2] \n[:] -A INPUT -j DROP\n[1:2 -A INPUT -j DROP\n[")
	f.Fuzz(func(t *testing.T, saved string) {
		once, twice := hookedDrops(saved), hookedDrops(saved+"\n"+saved)
		for rule, packets := range once {
			if twice[rule] != 2*packets || !strings.Contains(rule, "-j DROP") {
				t.Errorf("rule %q dropped %d packets, and %d if it is read twice", rule, packets, twice[rule])
			}
		}
		if len(once) != len(twice) {
			t.Errorf("%d rules, and %d if they are read twice", len(once), len(twice))
		}
		if evidence, rising := risingDrops(once, maps.Clone(once)); rising {
			t.Errorf("counters that stand still rise: %s", evidence)
		}
	})
}

// Writing the open entries and reading them again yields the same entries in the same order.
func FuzzJournal(f *testing.F) {
	const begin, done = `{"run":"r","ref":{"kind":"PodChaos","namespace":"vault","name":"a"}}`, `{"run":"r","ref":{"kind":"PodChaos","namespace":"vault","name":"a"},"done":true}`
	f.Add(begin + "\n" + done + "\n" + begin)
	f.Add(begin + "\n" + begin + "\n" + strings.Replace(begin, `"a"`, `"b"`, 1) + "\n" + done)
	f.Add(done + "\n\n" + begin[:30] + "\n" + strings.Repeat("\x00", 1000))
	f.Add("null\n[]\n{}\n" + `{"at":"9999-12-31T23:59:59Z","ref":{"name":"\ud800"}}`)
	f.Fuzz(func(t *testing.T, text string) {
		open, _, err := Open(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		var again strings.Builder
		for _, e := range open {
			if e.Done || e.Ref.Name == "" {
				t.Fatalf("entry %+v is open", e)
			}
			if err := json.NewEncoder(&again).Encode(e); err != nil {
				t.Fatal(err)
			}
		}
		same, broken, err := Open(strings.NewReader(again.String()))
		if err != nil || len(broken) > 0 || fmt.Sprint(refs(same)) != fmt.Sprint(refs(open)) {
			t.Errorf("%v are open, and %v when read again (%q, %v)", refs(open), refs(same), broken, err)
		}
	})
}

func refs(entries []Entry) (all []Ref) {
	for _, e := range entries {
		all = append(all, e.Ref)
	}
	return all
}

// An oversized log line must not hide the lines after it.
func TestALongLineHidesNoWitness(t *testing.T) {
	log := strings.Repeat("x", 3<<20) + "\n" + `{"@message":"` + sealedMessage + `"}` + "\nwrite vault.db: " + tooLarge + "\n"
	if lineWith(strings.NewReader(log), sealedMessage) == "" {
		t.Error("the seal message was not found")
	}
	if _, found := firstWriteError(strings.NewReader(log)); !found {
		t.Error("the kernel's refusal is not found")
	}
}

func BenchmarkJournal(b *testing.B) {
	for _, entries := range []int{1_000, 10_000} {
		b.Run(fmt.Sprint(entries), func(b *testing.B) {
			var begun, done strings.Builder
			for i := range entries {
				fmt.Fprintf(&begun, `{"run":"r","ref":{"kind":"PodChaos","name":"%d"}}`+"\n", i)
				fmt.Fprintf(&done, `{"run":"r","ref":{"kind":"PodChaos","name":"%d"},"done":true}`+"\n", i)
			}
			text := begun.String() + done.String()
			b.ReportAllocs()
			for b.Loop() {
				if open, _, err := Open(strings.NewReader(text)); err != nil || len(open) > 0 {
					b.Fatal(len(open), err)
				}
			}
		})
	}
}

func BenchmarkHookedDrops(b *testing.B) {
	for _, rules := range []int{1_000, 10_000} {
		b.Run(fmt.Sprint(rules), func(b *testing.B) {
			text := saved + strings.Repeat("[7:420] -A KUBE-SERVICES -d 10.96.0.1/32 -p tcp -m tcp --dport 443 -j REJECT --reject-with icmp-port-unreachable\n", rules)
			b.ReportAllocs()
			for b.Loop() {
				if drops := hookedDrops(text); len(drops) != 1 {
					b.Fatal(drops)
				}
			}
		})
	}
}
