package bounded

import (
	"flag"
	"fmt"
	"slices"
	"strings"
)

// RefuseEmptyFlags returns an error if one of the named flags was set to an empty value. It keeps an unset variable in a
// script from silently selecting a default.
func RefuseEmptyFlags(set *flag.FlagSet, names ...string) (err error) {
	set.Visit(func(f *flag.Flag) {
		value := strings.ReplaceAll(f.Value.String(), ",", "") // a list can consist of several variables
		if err == nil && slices.Contains(names, f.Name) && Trim(value) == "" {
			err = fmt.Errorf("--%s is empty, perhaps because a variable is not set: give it a value, or omit the flag", f.Name)
		}
	})
	return err
}
