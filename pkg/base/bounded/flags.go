package bounded

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// RefuseEmptyFlags returns an error if one of the named flags was set to an empty value. It keeps an unset variable in a
// script from silently selecting a default. given has the values of the flags that were set, by name.
func RefuseEmptyFlags(given map[string]string, names ...string) error {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		value := strings.ReplaceAll(given[name], ",", "") // a list can consist of several variables
		if slices.Contains(names, name) && Trim(value) == "" {
			return fmt.Errorf("--%s is empty, perhaps because a variable is not set: give it a value, or omit the flag", name)
		}
	}
	return nil
}
