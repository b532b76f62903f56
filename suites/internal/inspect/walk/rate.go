package walk

import (
	"fmt"
	"time"

	"github.com/hashicorp/vault/api"
	"golang.org/x/time/rate"
)

// Rate is the number of requests per second that all clients from [Limit] send to Vault together.
const Rate = 200

// requestTimeout allows for long lists. Vault cannot page them, and reads every token to list the accessors.
const requestTimeout = time.Minute

// limiter is shared by all checks, because a process performs one run.
var limiter = rate.NewLimiter(Rate, concurrency)

// Limit returns a copy of a client that keeps to [Rate]. It shares the connections of the original.
func Limit(c *api.Client) (*api.Client, error) {
	config := c.CloneConfig()
	config.Limiter, config.Timeout = limiter, requestTimeout
	limited, err := api.NewClient(config)
	if err != nil {
		return nil, fmt.Errorf("creating a rate-limited Vault client: %w", err)
	}
	limited.SetHeaders(c.Headers()) // replaces a namespace from the environment
	limited.SetToken(c.Token())
	return limited, nil
}
