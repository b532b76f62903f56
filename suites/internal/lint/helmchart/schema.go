package helmchart

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
	chart "helm.sh/helm/v4/pkg/chart/v2"
)

// validate refuses the values that the schemas of a chart and its dependencies reject, as Helm does, or only warns if
// lenient is set. Helm's own validation downloads the schemas and reads the files that a schema refers to.
func (in *inputs) validate(c *chart.Chart, prefix []string, values map[string]any, lenient bool) error {
	err := validateOffline(c.Schema, valueAt(values, prefix))
	invalid, violated := errors.AsType[*jsonschema.ValidationError](err)
	if len(c.Schema) > 0 && err != nil && !violated {
		in.notef("The schema of chart %s was not used, because it is invalid or refers to another document", c.Name())
	}
	for _, v := range violations(invalid) {
		path, problem := slices.Concat(prefix, v.InstanceLocation), "violates the rule "+dotted(v.ErrorKind.KeywordPath())
		switch k := v.ErrorKind.(type) { // the library's messages quote the value
		case *kind.Type:
			problem = fmt.Sprintf("has type %s, but must be %s", k.Got, strings.Join(k.Want, " or "))
		case *kind.AdditionalProperties:
			path, problem = append(path, slices.Min(k.Properties)), "is not allowed"
		case *kind.Required:
			path, problem = append(path, k.Missing[0]), "is required"
		}
		problem += " according to the chart's values.schema.json: correct it"
		switch {
		case in.variable[dotted(path)], lenient && len(in.set.Warnings) >= maxWarnings:
		case lenient:
			in.warn(path, problem)
		default:
			return fmt.Errorf("%s, or Helm rejects the values", in.warn(path, problem))
		}
	}
	for _, dependency := range c.Dependencies() {
		if err := in.validate(dependency, append(slices.Clip(prefix), dependency.Name()), values, lenient); err != nil {
			return err
		}
	}
	return nil
}

func validateOffline(schema []byte, values any) error {
	const url = "file:///values.schema.json"
	compiler := jsonschema.NewCompiler()
	compiler.UseLoader(jsonschema.SchemeURLLoader{})
	document, err := jsonschema.UnmarshalJSON(bytes.NewReader(schema))
	if err := errors.Join(err, compiler.AddResource(url, document)); err != nil {
		return err
	}
	compiled, err := compiler.Compile(url)
	if err != nil {
		return err
	}
	return compiled.Validate(values)
}

// violations returns the innermost errors, ordered by their path.
func violations(err *jsonschema.ValidationError) (all []*jsonschema.ValidationError) {
	if err == nil {
		return nil
	}
	if len(err.Causes) == 0 {
		return append(all, err)
	}
	for _, cause := range err.Causes {
		all = append(all, violations(cause)...)
	}
	return slices.SortedStableFunc(slices.Values(all), func(a, b *jsonschema.ValidationError) int {
		return slices.Compare(a.InstanceLocation, b.InstanceLocation)
	})
}
