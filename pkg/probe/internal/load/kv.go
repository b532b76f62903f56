package load

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// write sets key to value if its version is cas.
func (c *client) write(ctx context.Context, key, value string, cas int) reply {
	a := c.do(ctx, request{method: http.MethodPost, path: c.data + key, body: entry(value, cas)})
	r := a.evaluate(func(body []byte, r *reply) string {
		var got struct {
			Data struct {
				Version int `json:"version"`
			} `json:"data"`
		}
		if json.Unmarshal(body, &got) != nil || got.Data.Version <= 0 {
			return "the write response contains no version"
		}
		r.version = got.Data.Version
		return ""
	})
	r.mismatch = a.status == http.StatusBadRequest && strings.Contains(r.err, "check-and-set")
	return r
}

// entry returns the body of a write. It avoids encoding/json because it is on the hot path.
func entry(value string, cas int) []byte {
	body := append(make([]byte, 0, 64+len(value)), `{"options":{"cas":`...)
	body = strconv.AppendInt(body, int64(cas), 10)
	body = append(body, `},"data":{"value":`...)
	body = strconv.AppendQuote(body, value) // values are plain ASCII, where Go and JSON quote alike
	return append(body, `}}`...)
}

// read reads key. A key that does not exist has version 0.
func (c *client) read(ctx context.Context, key string) reply {
	return c.do(ctx, request{method: http.MethodGet, path: c.data + key}).asRead()
}

// asRead parses the response to a read.
func (a answer) asRead() reply {
	if absent(a) {
		return reply{outcome: history.OK, pod: a.reply.pod}
	}
	r := a.evaluate(func(body []byte, r *reply) string {
		var got struct {
			Data struct {
				Data struct { // a struct avoids allocating a map for each response
					Value string `json:"value"`
				} `json:"data"`
				Metadata struct {
					Version int `json:"version"`
				} `json:"metadata"`
			} `json:"data"`
		}
		if json.Unmarshal(body, &got) != nil || got.Data.Metadata.Version <= 0 {
			return "the read response contains no version"
		}
		r.version, r.value = got.Data.Metadata.Version, got.Data.Data.Value
		return ""
	})
	return readOnly(r)
}

// list returns the names in a folder. A folder that does not exist is empty.
func (c *client) list(ctx context.Context, folder string) ([]string, reply) {
	a := c.do(ctx, request{method: methodList, path: c.metadata + folder})
	if absent(a) {
		return nil, reply{outcome: history.OK, pod: a.reply.pod}
	}
	var got struct {
		Data struct {
			Keys []string `json:"keys"`
		} `json:"data"`
	}
	r := a.evaluate(func(body []byte, _ *reply) string {
		if json.Unmarshal(body, &got) != nil || got.Data.Keys == nil {
			return "the list response contains no keys"
		}
		return ""
	})
	return got.Data.Keys, readOnly(r)
}

// absent reports whether the response is Vault's own "not found", {"errors":[]}. Any web server can return a 404.
func absent(a answer) bool {
	if a.status != http.StatusNotFound {
		return false
	}
	var got struct {
		Errors []string `json:"errors"`
	}
	return json.Unmarshal(a.body, &got) == nil && got.Errors != nil && len(got.Errors) == 0
}

// readOnly adjusts the reply to a request without side effects, whose outcome is never unknown.
func readOnly(r reply) reply {
	if r.outcome == history.Unknown {
		r.outcome = history.Fail
	}
	return r
}
