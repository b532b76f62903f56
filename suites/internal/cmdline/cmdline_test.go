package cmdline

import (
	"flag"
	"net/netip"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// parse panics if two rows of the table have the same name.
func parse(t *testing.T, v *Values, args ...string) *Flags {
	t.Helper()
	flags, set := New(v), flag.NewFlagSet("", flag.ContinueOnError)
	for _, f := range flags.All {
		set.Var(f, f.Name, f.Usage)
	}
	testutil.Must(t, set.Parse(args))
	return flags
}

func TestLoginIsReadFromTheEnvironment(t *testing.T) {
	t.Setenv("VAULTPROOF_VAULT_ROLE", "nightly")
	t.Setenv("VAULTPROOF_VAULT_AUTH", "jwt")
	t.Setenv("VAULTPROOF_VAULT_JWT_FILE", "/run/jwt")
	want := target.Login{Role: "nightly", Auth: "jwt", JWTFile: "/run/jwt"}
	NewWithT(t).Expect(parse(t, new(Values)).Options(Drill)).To(HaveField("Login", want))
}

func TestACommaInASelectorSeparatesNoAlerts(t *testing.T) {
	flags := parse(t, new(Values), "-expect-alerts", `A, zone-loss=B{a=~"x{1,2},}", b="\""},,C`)
	NewWithT(t).Expect(flags.Options(Failover)).To(
		HaveField("GameDay.ExpectAlerts", HaveExactElements("A", `zone-loss=B{a=~"x{1,2},}", b="\""}`, "C")))
}

func TestRepeatedFlags(t *testing.T) {
	g := NewWithT(t)
	var v Values
	flags := parse(t, &v, strings.Fields("-accepted a -accepted b -accepted a -seal-address 10.0.0.1,10.0.0.2 -seal-address 10.0.0.3")...)
	g.Expect(flags.Options(Gate)).Error().NotTo(HaveOccurred())
	g.Expect(flags.Given("accepted")).To(ConsistOf("a", "b"))
	_, err := flags.Options(Drill)
	g.Expect(err).To(MatchError(ContainSubstring("--accepted takes one file")))
	g.Expect(v.Copies.SealAddresses).To(And(HaveLen(3), ContainElement(netip.MustParseAddr("10.0.0.3"))))

	flags = parse(t, &v, "-seal-address", "10.0.0.0/8", "-seal-address", "10.0.0.3")
	_, err = flags.Options(Gate)
	g.Expect(err).To(MatchError(ContainSubstring(`invalid --seal-address "10.0.0.0/8"`)))
}

// A scheduled job passes these flags even if their variables are empty.
func TestAnEmptyReceiverIsTurnedOff(t *testing.T) {
	flags := parse(t, new(Values), "-cluster-name=", "-pushgateway=", "-webhook=", "-registry=")
	NewWithT(t).Expect(flags.Options(Drill)).Error().NotTo(HaveOccurred())
}

func TestAFlagOfStartRequestsNoRun(t *testing.T) {
	g, set := NewWithT(t), flag.NewFlagSet("", flag.ContinueOnError)
	Register(set, Start)
	g.Expect(set.Parse([]string{"-keep-cluster"})).To(Succeed())
	_, err := TestOptions(set)
	g.Expect(err).To(MatchError(ErrNotAsked))
}
