package probe

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
)

// Connection is the result for one address of the prober's command matrix.
type Connection = wire.Connection

// ParseConnections returns the results from the last line of a prober's log that has any.
func ParseConnections(log string) ([]Connection, error) {
	for _, line := range slices.Backward(strings.Split(log, "\n")) {
		var matrix wire.Matrix
		if json.Unmarshal([]byte(line), &matrix) == nil && len(matrix.Connections) > 0 {
			return matrix.Connections, nil
		}
	}
	return nil, fmt.Errorf("the prober reported no results; its log is %.300q", log)
}
