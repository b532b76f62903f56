package podspec

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	configFlag = regexp.MustCompile(`[\s"']--?config[= ]\s*["']?([^\s"';&|]+)`)
	// copiedAtStart matches a copy directly before the start of Vault, which therefore loads it unchanged.
	copiedAtStart = regexp.MustCompile(`(?m)^\s*cp (/[\w./-]+) (/[\w./-]+)(?: \|\| exit 1)?\n\s*exec \S*vault server\b`)
	// viaEntrypoint matches the commands to which the official entrypoint adds its configuration directory.
	viaEntrypoint = regexp.MustCompile(`^\s*(server\s|$)|entrypoint\.sh\s+server\s`)
	comment       = regexp.MustCompile(`(?m)(^|\s)#(\s.*|\w.*)`)
	// otherProgram matches a command whose -config flag does not configure the server.
	otherProgram = regexp.MustCompile(`\b(vault|bao) +(operator|agent|proxy)\b|(^|\s)(echo|printf|log\w*)\s`)
)

// ConfigPaths returns the files and directories that a start command passes to Vault, and those that the entrypoint
// adds. For an unchanged copy of a file, it returns the original. varies is true if the script has several commands
// with different flags, so that Vault may load only some of the paths.
func ConfigPaths(script string) (named, implied []string, varies bool) {
	originals := map[string]string{}
	for _, match := range copiedAtStart.FindAllStringSubmatch(script, -1) {
		originals[match[2]] = match[1]
	}
	code := comment.ReplaceAllString(strings.ReplaceAll(script, "\\\n", " "), "$1")
	for command := range strings.FieldsFuncSeq(code, func(r rune) bool { return strings.ContainsRune(";&|\n", r) }) {
		var paths []string
		for _, match := range configFlag.FindAllStringSubmatch(" "+command, -1) {
			paths = append(paths, path.Clean(cmp.Or(originals[match[1]], match[1])))
		}
		if len(paths) == 0 || otherProgram.MatchString(command) {
			continue
		}
		varies = varies || len(named) > 0 && !slices.Equal(named, paths)
		named = append(named, slices.DeleteFunc(paths, func(at string) bool { return slices.Contains(named, at) })...)
	}
	if viaEntrypoint.MatchString(script) {
		implied = entrypointDirs
	}
	return named, implied, varies
}

// HasConfigExtension reports whether Vault loads a file with this name from a -config directory.
func HasConfigExtension(name string) bool {
	return path.Ext(name) == ".hcl" || path.Ext(name) == ".json"
}
