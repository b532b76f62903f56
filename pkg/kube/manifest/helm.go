package manifest

import (
	"regexp"
	"slices"
)

const (
	helmRelease = "this is Helm's description of a release, not only its manifests: pass the output of helm template or helm get manifest"
	helmError   = "the input contains an error message instead of manifests: check that the command that renders them succeeded"
)

// otherOutputs are the lines that Helm, kubectl and Kustomize print in addition to manifests, most important first,
// and those of Vault's own configuration.
var otherOutputs = []struct {
	line    *regexp.Regexp
	message string
}{
	{regexp.MustCompile(`^(Error|error): `), helmError},
	{regexp.MustCompile(`^((HOOKS|MANIFEST|NOTES|COMPUTED VALUES):\s*$|LAST DEPLOYED: )`), helmRelease},
	{
		regexp.MustCompile(`^(\w+\.go:\d+: |(time=\S+ )?level=[A-Z]+ |(WARNING|Warning): |[IWE]\d{4} \d\d:)`),
		"this line is a log message, not a manifest: run helm template without --debug, and do not redirect standard error (2>&1) into the input",
	},
	{
		regexp.MustCompile(`^(Hang tight while|Getting updates for|Saving \d+ charts)`),
		"this line is from Helm's dependency update: run helm dependency build first, and then helm template without --dependency-update",
	},
	{regexp.MustCompile(`^wrote \S+$`), "this is the list of files that helm template --output-dir wrote: pass that directory"},
	{
		regexp.MustCompile(`^(storage|listener|seal|service_registration) +"?\w+"? *\{`),
		"this is a Vault configuration in HCL, not a manifest: pass the manifests that contain it, or the Helm values with --chart",
	},
}

// otherOutput explains input that failed to parse because of such a line. It returns nil if there is none.
func (p *parser) otherOutput() error {
	for _, other := range otherOutputs {
		if i := slices.IndexFunc(p.lines, other.line.MatchString); i >= 0 {
			return p.errorAt(i+1, "%s", other.message)
		}
	}
	return nil
}

// checkTrailer rejects text after the last object that happens to be valid YAML, and so became a field of that object.
// After an error, the manifests are incomplete.
func (p *parser) checkTrailer(o Object) error {
	for _, trailer := range [][2]string{{"Error", helmError}, {"NOTES", helmRelease}} {
		if _, found := o.Object[trailer[0]]; found {
			return p.errorAt(o.FieldLine(trailer[0]), "%s", trailer[1])
		}
	}
	return nil
}
