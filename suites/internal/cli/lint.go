package cli

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"slices"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
	"github.com/vaultproof/vaultproof/suites/internal/lint/helmchart"
	"github.com/vaultproof/vaultproof/suites/internal/run/publish"
)

// lintMemory is the soft memory limit in bytes. Without it, the heap would grow to twice the size of the parsed input.
const lintMemory = 700 << 20

// lintCall is the state of lint.
type lintCall struct {
	*Call
	opts   lint.Options
	base   []string
	format string
}

func (c *Call) lintCommand() *cobra.Command {
	l := &lintCall{Call: c}
	cmd := &cobra.Command{
		Use:   "lint FILE|DIR|-...",
		Short: "Check rendered manifests, without a cluster",
		Long: `Run every check that manifests can decide, on the output of helm template or kubectl kustomize. This needs no
cluster, Docker, token or network. Findings have a file and a line; -v adds details and the checks that require a cluster.

The input is YAML or JSON:
- Rendered manifests, including the output of 'kubectl get -o yaml'.
- A directory of such files. Hidden and unrendered files, links to directories, and invalid files that are not
  Vault's are skipped.
- A kustomization's directory. If it has Helm charts, plugins or remote resources, pass the output of 'kubectl
  kustomize --enable-helm'.
- Helm values, with a local --chart.
- A repository's root. 'lint' checks its only Vault or overlay, or lists a command for each, also for the values
  files of an umbrella chart, Helmfile and Terraform. A command includes the files of that Vault's other objects.
  'lint' applies a Flux Kustomization's targetNamespace and an Application's destination, but no patches.

Separate documents with '---': conflicting top-level keys are refused. Of a repeated object, the last is checked. Of
a bank-vaults Vault resource, 'lint' checks only the 'config' and whether it stores the root token.

--chart renders values files, a Flux HelmRelease, or an Argo CD Application or ApplicationSet. Also pass the values
that it refers to, or the repository.
- An umbrella chart's values and fixes go under the chart's name, or an alias that contains it.
- '{}' selects the chart's defaults.
- ${NAME:=default} gets its default as in Flux, except in an Application.
- For a chart from a Helm repository, valuesFiles and valueFiles are read inside the chart, as by Flux and Argo CD,
  unless the path starts with $REF.
- values.schema.json is enforced, except in --base, if the release disables it, or if it refers to another document.
- Post-renderers, plugins, k3s's HelmChart and parameters of generators other than 'list' are not supported.
- A chart is untrusted: it cannot read the environment, the network or files outside its directory.

What manifests do not show:
- Absent objects. A NetworkPolicy, PodDisruptionBudget or Service counts as missing, unless the repository has it in
  a directory that was not read. The Namespace, Secrets, ConfigMaps, PVCs, ServiceAccounts, StorageClasses and
  Gateways may be created elsewhere. Declare an absent 'unsealer' in a target file.
- Placeholders, such as ${domain} or the path references of Argo CD's Vault plugin. A note names them, and what
  depends on them is not checked. A variable of Vault's container is not a placeholder; without Flux or Helm values,
  neither is ${CAPITALS} in Vault's configuration.
- Other applications are checked only as clients of Vault, and for its keys. An object without a namespace belongs
  to the application in its directory.

'-o sarif' is SARIF 2.1.0, with accepted findings as suppressed results, and fingerprints that do not depend on the
file or line. Without --chart, lines refer to the rendered manifests, so render to a file for sarif and github.

Exit codes: 0 no error, 1 an error, such as a configuration that was not seen, 2 invalid input or arguments.`,
		Example: `  helm template vault hashicorp/vault -n vault -f values.yaml | vaultproof lint -

  # Report the lines of a values file, HelmRelease or Application
  vaultproof lint --chart vault-0.34.1.tgz values.yaml

  # Check a pull request against what is deployed, for code scanning
  vaultproof lint --base old.yaml --accepted accepted.yaml -o sarif new.yaml`,
		PreRunE: c.readFlags,
		RunE:    l.run,
	}
	flags := cmd.Flags()
	flags.StringVarP(&l.format, "output", "o", "text", "output `FORMAT`: text, json, sarif, markdown or github")
	flags.StringArrayVar(&l.base, "base", nil, "`FILE` or directory of the manifests that are deployed now; marks the findings that the change introduces, adds the upgrade checks, and can be repeated")
	flags.BoolVar(&l.opts.OnlyIntroduced, "only-introduced", false, "with --base, fail only for the findings that the change introduces")
	flags.Func("fail-on", "lowest `RISK` that fails the run: data, outage, exposure or safeguard (default: any finding of a MUST check)",
		func(text string) (err error) {
			l.opts.FailOn, err = lint.ParseRisk(text)
			return err
		})
	c.useAs(cmd, "to", "`VERSION` or image to upgrade to; adds the upgrade checks")
	c.useAs(cmd, "namespace", "`NAMESPACE` of the Vault to check, and of objects that have none (default: that of the only Vault)")
	return c.use(cmd, "target", "accepted", "write-accepted", "changes", "chart", "release")
}

func (l *lintCall) run(cmd *cobra.Command, paths []string) error {
	if previous := debug.SetMemoryLimit(-1); previous == math.MaxInt64 { // GOMEMLIMIT is not set
		debug.SetMemoryLimit(lintMemory)
		defer debug.SetMemoryLimit(previous)
	}
	result, err := bounded.Work(cmd.Context(), inputTimeout, inputMemory, func() (*lint.Result, error) { return l.evaluate(cmd, paths) })
	if _, isList := errors.AsType[*helmchart.CandidatesError](err); isList {
		return coded{err, exitUsage}
	}
	if err != nil {
		return coded{asOneLine(err), exitUsage}
	}
	// A pager may block the output for any time, but must not block a signal.
	if _, err := bounded.Work(cmd.Context(), math.MaxInt64, inputMemory, func() (*lint.Result, error) { return result, l.print(result) }); err != nil {
		return coded{err, exitInconclusive}
	}
	outputs := publish.Outputs{WriteAccepted: l.options.WriteAccepted, Out: l.stderr}
	if err := outputs.RecordFindings(result.Report()); err != nil {
		return coded{err, exitUsage}
	}
	if result.Verdict == lint.Failed {
		return coded{errors.New("the manifests have errors: fix them, or accept them with --write-accepted and --accepted"), exitFailed}
	}
	return nil
}

func (l *lintCall) evaluate(cmd *cobra.Command, paths []string) (_ *lint.Result, err error) {
	l.opts.To, l.opts.Changes = l.Upgrade.To, l.Upgrade.Changes
	switch {
	case !slices.Contains([]string{"text", "json", "sarif", "markdown", "github"}, l.format):
		return nil, fmt.Errorf("invalid --output %q: must be text, json, sarif, markdown or github", l.format)
	case len(paths) == 0:
		return nil, fmt.Errorf("lint requires a file, a directory, or - for standard input%s", seeHelp(cmd))
	case slices.Contains(paths, "-") && slices.Contains(l.base, "-"):
		return nil, errors.New("standard input cannot be both the manifests and --base: write one of them to a file")
	case cmd.Flags().Changed("to") && l.opts.To == "", slices.Contains(l.base, ""): // most likely an unset variable
		return nil, errors.New("--to or --base is empty: set it, or omit the flag")
	case l.opts.OnlyIntroduced && len(l.base) == 0:
		return nil, errors.New("--only-introduced requires --base with the manifests that are deployed now")
	}
	if l.options.TargetFile != "" {
		if l.opts.Target, err = target.LoadFile(l.options.TargetFile); err != nil {
			return nil, err
		}
	}
	if flag, file := l.options.Namespace, l.opts.Target.Namespace; flag != "" && file != "" && flag != file {
		return nil, fmt.Errorf("--namespace is %s, but the target file %s specifies %s: remove one of them", flag, l.options.TargetFile, file)
	}
	// The search of a repository does not know the target file.
	repositories := l.opts.Target.Namespace+l.opts.Target.StatefulSet+l.opts.Target.Deployment == ""
	l.opts.Target.Namespace, l.opts.Accepted = cmp.Or(l.options.Namespace, l.opts.Target.Namespace), l.options.Accepted
	set, err := l.read(repositories, false, paths...)
	if err != nil {
		return nil, err
	}
	if len(l.base) > 0 {
		if l.opts.Base, err = l.read(repositories, true, l.base...); err != nil {
			return nil, fmt.Errorf("--base: %w", err)
		}
	}
	result, err := lint.Run(cmd.Context(), set, l.opts)
	if errors.Is(err, lint.ErrBase) {
		set = l.opts.Base
	}
	return result, helmchart.Explain(set, err)
}

func (l *lintCall) print(result *lint.Result) error {
	result.Verbose = l.verbose
	switch l.format {
	case "json":
		return printJSON(l.Out, result)
	case "sarif":
		return result.WriteSARIF(l.Out, images.OwnVersion)
	case "markdown":
		return result.WriteMarkdown(l.Out)
	case "github":
		return result.WriteGitHub(l.rawOut)
	}
	return result.WriteText(l.Out)
}
