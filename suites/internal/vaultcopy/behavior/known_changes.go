package behavior

import (
	"cmp"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// The IDs in changes.yaml of the changes that a probe can show. They explain a difference, but never decide one.
const (
	deniedFolderListing = "denied-folder-listing"
	largeRequests       = "large-requests"
	largeTokens         = "large-tokens"
	lowercaseNames      = "lowercase-names"
	oddPaths            = "odd-paths"
	templatedWildcards  = "templated-wildcards"
	verbatimCA          = "sign-verbatim-ca"
)

var uppercaseName = regexp.MustCompile(`^(auth|sys/polic(y|ies))/.*\p{Lu}`)

// knownChange returns the change that alters the capabilities on such a path, or "".
func (p rulePath) knownChange() string {
	switch {
	case strings.ContainsAny(p.sent, "+*"):
		return templatedWildcards
	case uppercaseName.MatchString(p.sent):
		return lowercaseNames
	case p.folder:
		return deniedFolderListing
	}
	return ""
}

// knownChange returns the change that explains how two responses differ, or "" if a part of that is unexplained.
func (p probe) knownChange(before, after *observation) (id string) {
	switch {
	case p.wildcards && after.code == http.StatusForbidden:
		return templatedWildcards
	case !after.worked():
		return before.rejectedBy
	}
	for _, path := range slices.Sorted(maps.Keys(before.grants)) {
		if slices.Equal(before.grants[path], after.grants[path]) {
			continue
		}
		if before.changedBy[path] == "" {
			return ""
		}
		id = cmp.Or(id, before.changedBy[path])
	}
	return id
}
