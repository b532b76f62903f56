package nextstart

import (
	"regexp"
	"testing"

	. "github.com/onsi/gomega"
	"sigs.k8s.io/yaml"
)

func TestTableOfSealsIsValid(t *testing.T) {
	g := NewWithT(t)
	var all map[string][]sealSetting
	g.Expect(yaml.UnmarshalStrict(sealsYAML, &all)).To(Succeed())
	for kind, settings := range all {
		for _, one := range settings {
			g.Expect(regexp.Compile(one.Valid+"|"+one.Usual)).NotTo(BeNil(), "%s of %s", one.Name, kind)
			g.Expect(one.File).To(BeElementOf("", "required", "optional"))
			for _, name := range one.Needs {
				g.Expect(settings).To(ContainElement(And(HaveField("Name", name), HaveField("Variables", Not(BeEmpty())))))
			}
		}
	}
}
