// Command load runs the clients of the restarts test in a pod. The test controls it through standard input and output.
package main

import (
	"context"
	"log"
	"os"

	"github.com/vaultproof/vaultproof/suites/internal/e2e/restarts/load"
)

func main() {
	if err := load.Serve(context.Background(), os.Stdin, os.Stdout); err != nil {
		log.Fatal(err)
	}
}
