package manifest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// resourceLists are the fields of Kubernetes objects whose entries are quantities.
var resourceLists = []string{"limits", "requests", "overhead", "capacity", "hard", "min", "max", "default", "defaultRequest"}

// InvalidQuantity explains the error from decoding an object with an invalid quantity, for which Kubernetes names
// neither the field nor the fix. It returns the path of the field and a predicate for it, or nil for any other error.
func InvalidQuantity(object map[string]any, err error) (path []string, problem string) {
	if !errors.Is(err, resource.ErrFormatWrong) && !errors.Is(err, resource.ErrSuffix) && !errors.Is(err, resource.ErrNumeric) {
		return nil, ""
	}
	path, text := findInvalidQuantity(nil, object)
	const invalid = "is not a Kubernetes quantity: write it "
	number, unit, _ := bounded.SplitUnit(text)
	_, notASize := bounded.ParseSize(text)
	switch {
	case path == nil:
		return nil, ""
	case path[len(path)-1] == "cpu":
		return path, invalid + "like 500m or 2"
	case notASize != nil || !strings.ContainsAny(strings.ToLower(unit), "mgt"): // it is not repeated, because it may be a secret
		return path, invalid + "like 512Mi or 5Gi"
	}
	decimal := number + strings.ToUpper(unit[:1])
	if strings.Contains(strings.ToLower(unit), "i") {
		return path, fmt.Sprintf("%sas %si", invalid, decimal)
	}
	return path, fmt.Sprintf("%sas %s, or as %[2]si for powers of 1024", invalid, decimal)
}

// findInvalidQuantity returns the first one below a path.
func findInvalidQuantity(path []string, value any) (found []string, text string) {
	switch value := value.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			found, text = findInvalidQuantity(append(slices.Clip(path), key), value[key])
			if found != nil {
				return found, text
			}
		}
	case []any:
		for i, item := range value {
			found, text = findInvalidQuantity(append(slices.Clip(path), strconv.Itoa(i)), item)
			if found != nil {
				return found, text
			}
		}
	case string:
		n := len(path)
		if n < 2 || path[n-1] != "sizeLimit" && !slices.Contains(resourceLists, path[n-2]) {
			break
		}
		_, err := resource.ParseQuantity(strings.TrimSpace(value))
		if err != nil {
			return path, value
		}
	}
	return nil, ""
}
