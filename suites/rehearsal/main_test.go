package rehearsal

import (
	"os"
	"testing"

	_ "github.com/onsi/ginkgo/v2" // without this import, the ginkgo command does not pass its flags

	"github.com/vaultproof/vaultproof/suites/internal/cli/gotest"
)

func TestMain(m *testing.M) { os.Exit(gotest.UnitTests(m, area)) }
