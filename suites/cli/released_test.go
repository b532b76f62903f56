package cli

import (
	"context"
	"flag"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

const (
	globalFlags587d857 = `-cluster=ci -images=pull -artifacts=out -kubeconfig=k -namespace=ns -target=t -custody-endpoint=h:1 -disks=false -engine=tofu -v=true `
	globalFlags9dbfe9e = globalFlags587d857 + `-context=c -to=2.0.4 -changes=c -junit=j -break-glass=true -twin=false -json=true -registry=registry.test
		-evidence=e -key=k -digest=d -write=w `
	globalFlags7c409fb = globalFlags9dbfe9e + `-vault-version=2.0.1 -token-file=t`

	certify9dbfe9e = `certify -cluster-name=c -profile=smoke -profiles=p -run-checks=ACT-* -seed=7 -keep=2 -trials=3 -load=4 -walk=30m -budgets=b -accepted=a
		-baseline=b -custody-admin=u -kind-cluster=k -tenant-kubeconfig=k -terraform=t -terraform-mirror=m -prober-image=i -metrics-file=m.prom
		-pushgateway=u -webhook=u -proofs=p -replace-volume=true -list=true -ginkgo.label-filter= -ginkgo.v=false `
)

var commands587d857 = strings.Fields(`images cluster up cluster-down recover clean kubeconfig tenant-up tenant-down tenant-kubeconfig terraform
	leakscan plain plain-remove`)

var commands9dbfe9e = append(slices.Clone(commands587d857),
	"rejudge run", "describe", "pause-during make", "upgrade", certify9dbfe9e,
	"images -arch=arm64 -lock=l -kind=true -only=o",
	"images list -arch=arm64 -lock=l -kind=true -only=o",
	"images push registry.test -arch=arm64 -lock=l -kind=true -only=o",
	"verify file -profile=p -from=1.21.1 -max-age=24h0m0s",
	`deploy -config=c -example=true -dry-run=true -host=h -snapshots=s -digests=d -storage-class=s -custody-project=p -custody-region=r -custody-prefix=p
		-custody-audience=a -custody-ca-file=f -custody-networks=n -allow-from=n -with=chaos -zones=2 -node-selector=a=b -tolerations=t`,
	"remove -data=true -keys=true -confirm=c",
	"upgrade check -accepted=a",
	"upgrade rehearse -timeout=20m0s",
	"upgrade run -prober-image=i -outage=9s -accepted=a -force=true -patience=6m0s -snapshot=s -fault=true -seed=7",
	"upgrade watch -prober-image=i -outage=9s -timeout=2h0m0s",
)

// releases are the global flags of each release, and its commands with their arguments and their own flags.
var releases = map[string]struct {
	global   string
	commands []string
}{
	"587d857": {globalFlags587d857, append(slices.Clone(commands587d857), "rejudge run")},
	"9dbfe9e": {globalFlags9dbfe9e, commands9dbfe9e},
	"7c409fb": {globalFlags7c409fb, append(slices.Clone(commands9dbfe9e), certify9dbfe9e+"-write-accepted=w -unseal=true -via-ingress=true -dry-run=true -yes=true")},
}

// flags994a0ac are the commands of release 994a0ac, each with its documented flags.
var flags994a0ac = map[string]string{
	"certify": `accepted allow-privileged artifacts baseline budgets cluster cluster-name context custody-admin custody-endpoint dry-run
		engine evidence images keep keep-sandbox key kind-cluster kubeconfig kubernetes-version list load manifests metrics-file
		namespace output prober-image profile profiles proofs pushgateway registry replace-volume run-checks seed target
		tenant-kubeconfig terraform terraform-mirror test-logins token-file token-from-env trials unseal vault-version via-ingress
		walk webhook write-accepted yes`,
	"describe": `cluster context custody-endpoint kubeconfig namespace output target token-file token-from-env write`,
	"leakscan": `artifacts cluster context custody-endpoint disks kubeconfig namespace target`,
	"lint":     `accepted base changes namespace output target to write-accepted`,
	"recover":  `artifacts cluster context kubeconfig`,
	"upgrade":  ``,
	"upgrade check": `accepted break-glass changes cluster context custody-endpoint evidence json junit key kubeconfig namespace output registry
		target to token-file token-from-env twin`,
	"upgrade rehearse": `allow-privileged allow-seal-access base cluster context custody-endpoint evidence from-snapshot images json junit
		keep-sandbox key kubeconfig manifests namespace output registry seal-address seal-secret target timeout to token-file
		token-from-env`,
	"upgrade run": `accepted artifacts break-glass changes cluster context custody-endpoint dry-run evidence fault force json junit key
		kubeconfig namespace outage output patience prober-image registry seed snapshot target test-logins to token-file
		token-from-env twin`,
	"upgrade watch": `artifacts cluster context custody-endpoint evidence json junit key kubeconfig namespace outage output prober-image registry
		target test-logins timeout to token-file token-from-env`,
	"explain": `output`,
	"rejudge": ``,
	"verify":  `digest from key max-age profile to`,
	"deploy": `allow-from config context custody-audience custody-ca-file custody-endpoint custody-networks custody-prefix custody-project
		custody-region digests dry-run example host kubeconfig namespace node-selector registry snapshots storage-class tolerations
		vault-version with zones`,
	"images":            `images kubernetes-version registry`,
	"images list":       `registry`,
	"images push":       `arch images kind kubernetes-version lock only registry`,
	"remove":            `confirm context custody-endpoint data keys kubeconfig namespace`,
	"clean":             `artifacts cluster context kubeconfig`,
	"cluster-down":      `cluster`,
	"kubeconfig":        `cluster`,
	"plain":             `cluster`,
	"plain-remove":      `cluster`,
	"up":                `cluster images kubernetes-version registry vault-version`,
	"version":           `output`,
	"cluster":           `cluster images kubernetes-version registry`,
	"pause-during":      `cluster`,
	"tenant-down":       `cluster`,
	"tenant-kubeconfig": `cluster`,
	"tenant-up":         `cluster images registry`,
	"terraform":         `engine images`,
}

// flags56bb42a are the flags that release 56bb42a added.
var flags56bb42a = map[string]string{
	"certify":          `chart release`,
	"lint":             `chart fail-on release`,
	"upgrade check":    `write-accepted`,
	"upgrade rehearse": `chart prober-image release`,
}

// flags1455cd5 are the flags that release 1455cd5 added, with its command retrieve.
var flags1455cd5 = map[string]string{
	"certify":     `fail-on-slowdown trend-since`,
	"deploy":      `print-objects`,
	"images push": `vault-version`,
	"retrieve":    `all cluster context kubeconfig`,
}

// flags2a22b93b are the flags that release 2a22b93b added.
var flags2a22b93b = map[string]string{
	"certify":       `fill patches require-promises`,
	"deploy":        `api-server platform`,
	"up":            `patches`,
	"upgrade check": `test-pod`,
	"upgrade run":   `pod-timeout test-pod`,
}

// flagsF58192fb are the flags that release f58192fb added, with its command upgrade gate.
var flagsF58192fb = map[string]string{
	"certify":       `renew-certificate`,
	"lint":          `only-introduced`,
	"upgrade check": `cluster-name`,
	"upgrade gate": `accepted allow-seal-access artifacts base break-glass changes chart check-only cluster
		cluster-name context custody-endpoint evidence from-snapshot json junit key kubeconfig
		manifests namespace output prober-image registry release seal-address seal-secret target
		test-command test-pod timeout to token-file token-from-env write-accepted`,
	"upgrade rehearse": `cluster-name test-command`,
	"upgrade run":      `cluster-name`,
	"upgrade watch":    `cluster-name`,
}

// flags86b15dfc are the flags that release 86b15dfc added, with its command setup.
var flags86b15dfc = map[string]string{
	"certify":          `seal`,
	"deploy":           `seal`,
	"setup":            `chaos-mesh cluster-name namespace policy registry trials user`,
	"up":               `seal`,
	"upgrade gate":     `allow-privileged budgets certify images kubernetes-version require-keys trials unseal`,
	"upgrade rehearse": `require-keys`,
}

func TestReleasedCommandsAndFlags(t *testing.T) {
	commands := map[string]*cobra.Command{}
	for _, cmd := range allCommands(newCall(io.Discard, io.Discard).commandTree(nil, nil)) {
		commands[commandName(cmd)] = cmd
	}
	released := map[string]string{}
	for _, added := range []map[string]string{
		flags994a0ac, flags56bb42a, flags1455cd5, flags2a22b93b, flagsF58192fb, flags86b15dfc,
	} {
		for name, flags := range added {
			released[name] += " " + flags
		}
	}
	for name, flags := range released {
		cmd := commands[name]
		if cmd == nil {
			t.Errorf("the released command %s is missing: restore it", name)
			continue
		}
		for long := range strings.FieldsSeq(flags) {
			short := map[string]string{"namespace": "n", "output": "o"}[long]
			if f := cmd.Flag(long); f == nil || short != "" && f.Shorthand != short {
				t.Errorf("%s lacks the released flag --%s, or its shorthand: restore it", name, long)
			}
		}
	}
}

// spellings are the ways in which package flag accepts -name=value.
var spellings = map[string]func(name, value string) []string{
	"one dash":   func(name, value string) []string { return []string{"-" + name + "=" + value} },
	"two dashes": func(name, value string) []string { return []string{"--" + name + "=" + value} },
	"separate": func(name, value string) []string {
		switch value {
		case "true":
			return []string{"-" + name}
		case "false":
			return []string{"-" + name + "=false"}
		}
		return []string{"-" + name, value}
	},
}

// dispatch runs a command line up to the action of its command, and returns that command and its arguments.
func dispatch(args []string) (reached *cobra.Command, arguments []string, err error) {
	root := newCall(io.Discard, io.Discard).commandTree(args, nil)
	for _, cmd := range allCommands(root) {
		cmd.PreRunE, cmd.RunE = nil, func(cmd *cobra.Command, args []string) error {
			reached, arguments = cmd, args
			return nil
		}
	}
	if args, err = normalize(root, args); err == nil {
		root.SetArgs(args)
		err = root.Execute()
	}
	return reached, arguments, err
}

// TestReleasedCommandLines requires that every released flag, in every spelling and position, reaches its command
// with its value.
func TestReleasedCommandLines(t *testing.T) {
	for name, release := range releases {
		for _, command := range release.commands {
			lines := []string{release.global + " " + command, command + " " + release.global}
			if first, rest, ok := strings.Cut(command, " "); ok {
				lines = append(lines, first+" "+release.global+" "+rest)
			}
			if strings.HasPrefix(command, pauseDuringName) { // flags after the program are the program's
				lines = slices.Delete(lines, 1, 2)
			}
			for _, line := range lines {
				for spelling, spell := range spellings {
					checkCommandLine(t, name+", "+spelling, line, spell)
				}
			}
		}
	}
}

func checkCommandLine(t *testing.T, label, line string, spell func(name, value string) []string) {
	t.Helper()
	var args, words []string
	values := map[string]string{}
	for word := range strings.FieldsSeq(line) {
		if name, value, isFlag := strings.Cut(word[1:], "="); isFlag {
			args, values[name] = append(args, spell(name, value)...), value
		} else {
			args, words = append(args, word), append(words, word)
		}
	}
	cmd, arguments, err := dispatch(args)
	if err != nil || cmd == nil || !slices.Equal(append(strings.Fields(commandName(cmd)), arguments...), words) {
		t.Fatalf("%s: %q does not reach its command: %v", label, args, err)
	}
	for name, want := range values {
		if f := cmd.Flags().Lookup(name); !f.Changed || f.Value.String() != want {
			t.Errorf("%s: %s reads -%s as %q, want %q", label, commandName(cmd), name, f.Value, want)
		}
	}
}

func TestArgumentsThatLookLikeFlags(t *testing.T) {
	for line, want := range map[string]struct{ command, namespace, arguments string }{
		"describe -namespace -kubeconfig":          {"describe", "-kubeconfig", ""},
		"-namespace up describe":                   {"describe", "up", ""},
		"-namespace -- describe":                   {"describe", "--", ""},
		"describe -n a":                            {"describe", "a", ""},
		"-n=a describe --v":                        {"describe", "a", ""},
		"-- describe -n a":                         {"describe", "a", ""},
		"rejudge -- -run":                          {"rejudge", "", "-run"},
		"pause-during go test -v -h -- -cluster x": {"pause-during", "", "go test -v -h -- -cluster x"},
		"pause-during -v -- -x -namespace a":       {"pause-during", "", "-x -namespace a"},
	} {
		cmd, arguments, err := dispatch(strings.Fields(line))
		if err != nil || cmd == nil {
			t.Fatalf("%s: %v", line, err)
		}
		if namespace := cmd.Flags().Lookup("namespace").Value.String(); cmd.Name() != want.command || namespace != want.namespace || strings.Join(arguments, " ") != want.arguments {
			t.Errorf("%s: command %s, namespace %q, arguments %q; want %+v", line, cmd.Name(), namespace, arguments, want)
		}
	}
}

// TestReleasedProgram adds certify as the released program did.
func TestReleasedProgram(t *testing.T) {
	isolate(t)
	var n int
	ran := false
	certify := Command{Name: "certify", AddFlags: func(set *flag.FlagSet) {
		conformance.RegisterFlags(set)
		set.IntVar(&n, "n", 0, "a flag with the name of a shorthand")
	}, Do: func(_ context.Context, c *Call) error {
		opts, err := conformance.OptionsFrom(c.Flags)
		ran = true
		if opts.Kubeconfig != "k" || opts.Profile != "smoke" || opts.Seed != 10 || opts.TokenFile != "t" || opts.Namespace != "" || n != 3 {
			t.Errorf("options %+v, -n %d", opts, n)
		}
		if !c.Given("profile") || !c.Given("registry") || c.Given("trials") || c.Env == nil || c.Flags.Lookup("disks").Value.(flag.Getter).Get() != true {
			t.Errorf("call %+v", c)
		}
		return err
	}}
	args := strings.Fields("-kubeconfig k certify -profile smoke -seed 010 -token-file t -registry= -n 3")
	if err := Run(t.Context(), args, io.Discard, io.Discard, certify, Command{Name: "help"}); err != nil || !ran {
		t.Errorf("ran: %t, error: %v", ran, err)
	}
}
