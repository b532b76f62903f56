package conformance

import (
	"flag"
)

// This program defines a flag with the same name as a flag of a run, and has no TestMain.
var (
	namespace = flag.String("namespace", "none", "namespace of this program's own tests")
	taken     = flag.Lookup("profile")
)
