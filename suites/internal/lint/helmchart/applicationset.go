package helmchart

import (
	"fmt"
	"regexp"
	"strings"
)

const argoApplicationSet = "ApplicationSet.argoproj.io"

// maxElements limits the copies of an ApplicationSet's template.
const maxElements = 100

// parameter matches {{name}}, and {{ .name }} of a Go template.
var parameter = regexp.MustCompile(`\{\{ *\.?([\w.-]+) *\}\}`)

// generatedReleasesOf returns the releases of an ApplicationSet, as far as they do not depend on a cluster or on Git:
// one for each element of a list generator, and one for any other generator if the chart's source has no parameter.
func generatedReleasesOf(o field) (all []*release) {
	template := o.at("spec", "template")
	if template.value == nil || o.at("spec", "templatePatch").value != nil {
		return nil
	}
	var elements []field
	var otherGenerator bool
	for _, generator := range o.at("spec", "generators").items() {
		for _, kind := range []string{"list", "clusters", "git", "matrix", "merge"} {
			if generator.at(kind, "template").value != nil { // it overrides the template
				return nil
			}
		}
		listed := generator.at("list", "elements").items()
		elements, otherGenerator = append(elements, listed...), otherGenerator || len(listed) == 0
	}
	if otherGenerator {
		elements = append(elements, field{})
	}
	for _, element := range elements[:min(len(elements), maxElements)] {
		application := template
		application.value = withParameters(template.value, element.value)
		for _, r := range argoReleasesOf(application) {
			// The chart's own templates in the values, such as {{ .Release.Name }}, are not parameters.
			source := chartAction.ReplaceAllString(fmt.Sprint(r.chart, r.source.at("helm").value), "")
			if r.chart != "" && !strings.Contains(source, "{{") {
				all = append(all, r)
			}
		}
	}
	return all
}

var chartAction = regexp.MustCompile(`\{\{-? *(\.(Release|Values|Chart)\.|(include|template) ")[^{}]*\}\}`)

// withParameters returns a copy of a template in which the parameters that an element has are replaced.
func withParameters(template, element any) any {
	return mapLeaves(nil, template, func(_ []string, leaf any) any {
		text, isText := leaf.(string)
		if !isText {
			return leaf
		}
		return parameter.ReplaceAllStringFunc(text, func(match string) string {
			value := field{value: valueAt(element, strings.Split(parameter.FindStringSubmatch(match)[1], "."))}
			if value.value == nil || value.value != "" && value.text() == "" {
				return match
			}
			return value.text()
		})
	})
}
