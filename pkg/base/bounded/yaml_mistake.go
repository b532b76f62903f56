package bounded

// MistakeIn names a tab, a code fence or an invisible character in a line near a YAML syntax error; empty if there is
// none. It ignores what is valid in an embedded file, such as an assignment in HCL.
func MistakeIn(line string) string {
	if assignment.MatchString(line) || colonWithoutSpace.MatchString(line) && lookalike(line) == "" {
		return ""
	}
	return syntaxCause(line, false)
}
