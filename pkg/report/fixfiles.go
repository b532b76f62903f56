package report

// The files with the fix for a Vault from HashiCorp's chart, inside the directory of its audit.
const (
	FixValuesFile  = "fix-values.yaml"
	FixObjectsFile = "fix-objects.yaml"
)

// FixFile is a part of the fix for HashiCorp's chart. Its text starts with a comment on how to use it.
type FixFile struct{ Name, Text string }

// FixFiles returns a file for the values and one for the objects, unless they are empty. Not intended for use outside
// vaultproof.
func FixFiles(values, objects string) (files []FixFile) {
	add := func(name, usage, text string) {
		if text != "" {
			files = append(files, FixFile{name, "# " + name + ": " + usage + "\n" + text})
		}
	}
	add(FixValuesFile, "add to the values of HashiCorp's chart. For a running Vault, first do what the comments say.", values)
	add(FixObjectsFile, "the chart cannot create these. Apply them before the values, and pass them to lint.", objects)
	return files
}
